package gateway

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"blindpost/shared/push"
	"blindpost/shared/table/mem"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// setup is the sender of a relay without push keys, connected to a gateway with a mock provider.
type setup struct {
	*Sender
	server *httptest.Server
	words  []string
	log    bytes.Buffer

	mu     sync.Mutex
	now    time.Time
	sent   []push.Notification
	answer error
}

const bearer = "a-long-and-random-bearer-token"

// provide is the gateway's mock provider. It records each notification.
func (s *setup) provide(n push.Notification) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sent = append(s.sent, n)
	return s.answer
}

func (s *setup) clock() time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.now
}

func (s *setup) pass(d time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.now = s.now.Add(d)
}

type senderFunc func(push.Notification) error

func (f senderFunc) Send(_ context.Context, n push.Notification) error { return f(n) }

func newSetup(t *testing.T) *setup {
	t.Helper()
	s := &setup{words: []string{"home", bearer, "1000"}, now: time.Date(2026, 5, 1, 22, 0, 0, 0, time.UTC)}
	log := slog.New(slog.NewTextHandler(&s.log, nil))
	h := NewServer(ServerOptions{
		Sender: senderFunc(s.provide), Text: push.Text{Title: "Gateway", Body: "Look"}, Table: mem.New(s.clock), Now: s.clock, Log: log,
		Clients: func(context.Context) ([]string, error) { return s.words, nil },
	})
	mux := http.NewServeMux()
	mux.Handle(Path, h)
	s.server = httptest.NewTLSServer(mux)
	roots := x509.NewCertPool()
	roots.AddCert(s.server.Certificate())
	s.Sender = New(Options{URL: s.server.URL, Token: bearer, RootCAs: roots, Now: s.clock, Log: log})
	t.Cleanup(func() {
		s.CloseIdle()
		s.server.Close()
		if strings.Contains(s.log.String(), bearer) || strings.Contains(s.log.String(), phone) {
			t.Errorf("the log has a token:\n%s", s.log.String())
		}
	})
	return s
}

const phone = "the-secret-token-of-a-phone"

func skald(p push.Platform) push.Notification {
	return push.Notification{
		Token: phone, Platform: p, Kind: push.Content, Payload: []byte("secret content"), TTL: time.Hour,
		Hint: push.Hint{App: push.Skald, Namespace: [32]byte{0xab}, Text: push.Text{Title: "Relay"}},
	}
}

// Whatever the relay pushes, the gateway gets a wake and makes its payload itself. A wake is a push without content,
// which only tells the app to connect.
func TestOnlyWakesGoThrough(t *testing.T) {
	s := newSetup(t)
	knock := push.Notification{Token: phone, Platform: push.Android, Address: push.InstallationID, Hint: push.Hint{App: push.Agentknock}}
	for _, n := range []push.Notification{skald(push.IOS), skald(push.Android), knock} {
		if err := s.Send(t.Context(), n); err != nil {
			t.Fatal(err)
		}
		got := s.sent[len(s.sent)-1]
		n.Hint.Text = push.Text{Title: "Gateway", Body: "Look"}
		want, err := n.Hint.Wake(n.Platform, phone, n.Address)
		if err != nil {
			t.Fatal(err)
		}
		if string(got.Payload) != string(want.Payload) || got.Token != phone || got.Kind != push.Wake || got.TTL != n.TTL || got.Address != n.Address || got.Collapse != want.Collapse {
			t.Errorf("the gateway sends %s, want %s", got.Payload, want.Payload)
		}
	}
	if !push.WakesOnly(push.ByPlatform{push.IOS: s}, push.IOS) || push.WakesOnly(push.ByPlatform{push.IOS: s}, push.Android) {
		t.Error("WakesOnly must be true only for the platform that uses the gateway")
	}
}

// TestResults has a row for each thing that the provider of the gateway may say.
func TestResults(t *testing.T) {
	failure := func(c push.Cause, after time.Duration) error {
		return &push.Failure{Cause: c, Provider: "APNs", Reason: "Reason", After: after}
	}
	for _, tt := range []struct {
		answer error
		want   string
		after  time.Duration
	}{
		{nil, "ok", 0}, {push.ErrTokenGone, "token_gone", 0}, {push.ErrNotConfigured, "not_configured", 0},
		{failure(push.Unavailable, 90*time.Second), "failed", 90 * time.Second}, {failure(push.Refused, time.Minute), "refused", time.Minute},
		{failure(push.Suspended, 24*time.Hour), "suspended", 24 * time.Hour}, {failure(push.Invalid, 0), "invalid", 0},
		{errors.New("anything"), "failed", 0},
	} {
		s := newSetup(t)
		s.answer = tt.answer
		err := s.Send(t.Context(), skald(push.IOS))
		if push.ResultOf(err) != tt.want || push.AfterOf(err) != tt.after {
			t.Errorf("%v became %v after %v, want %s after %v", tt.answer, err, push.AfterOf(err), tt.want, tt.after)
		}
	}
}

func TestQuotas(t *testing.T) {
	s := newSetup(t)
	s.words = []string{"home", bearer, "3", "boat", bearer + "-of-the-boat", "1"}
	for i := range 5 {
		err := s.Send(t.Context(), skald(push.IOS))
		if (err == nil) != (i < 3) {
			t.Errorf("wake %d: Send = %v, want only the first three to succeed", i, err)
		}
		if i >= 3 && (push.AfterOf(err) != 2*time.Hour || push.ResultOf(err) != "failed") {
			t.Errorf("wake %d: %v, after %v, want failed with a retry after 2h", i, err, push.AfterOf(err))
		}
	}
	other := New(Options{URL: s.server.URL, Token: bearer + "-of-the-boat", Now: s.clock, RootCAs: s.roots()})
	defer other.CloseIdle()
	if err := other.Send(t.Context(), skald(push.IOS)); err != nil {
		t.Errorf("another client: Send = %v, want nil", err)
	}
	s.pass(2 * time.Hour)
	if err := s.Send(t.Context(), skald(push.IOS)); err != nil {
		t.Errorf("on the next day: Send = %v, want nil", err)
	}
	if len(s.sent) != 5 {
		t.Errorf("%d wakes were sent, want 5", len(s.sent))
	}
}

// Wakes that fail during a provider's outage do not count against the quota.
func TestQuotasInAnOutage(t *testing.T) {
	s := newSetup(t)
	s.words = []string{"home", bearer, "3"}
	for _, cause := range []push.Cause{push.Unavailable, push.Refused} {
		s.answer = &push.Failure{Cause: cause, Provider: "APNs", Reason: "Shutdown"}
		for range 10 {
			err := s.Send(t.Context(), skald(push.IOS))
			if push.ResultOf(err) != push.ResultOf(s.answer) {
				t.Fatalf("in the outage: Send = %v, want the provider's result", err)
			}
			s.pass(push.AfterOf(err) + time.Millisecond)
		}
	}
	s.answer = nil
	for i := range 5 {
		if err := s.Send(t.Context(), skald(push.IOS)); (err == nil) != (i < 3) {
			t.Errorf("wake %d after the outage: Send = %v, want only the first three to succeed", i, err)
		}
	}
}

// A provider's failure for one phone or platform does not delay wakes for another.
func TestOnePlatformIsOut(t *testing.T) {
	for _, cause := range []push.Cause{push.Unavailable, push.Refused, push.Suspended, push.Invalid} {
		s := newSetup(t)
		s.answer = &push.Failure{Cause: cause, Provider: "APNs", Reason: "TooManyRequests", After: time.Hour}
		if err := s.Send(t.Context(), skald(push.IOS)); push.ResultOf(err) != cause.String() {
			t.Errorf("Send = %v, want %v", err, cause)
		}
		s.answer = nil
		if err := s.Send(t.Context(), skald(push.Android)); err != nil {
			t.Errorf("after %v, the next phone: Send = %v, want nil", cause, err)
		}
	}
}

// The sender recognises a server that is not a gateway, and backs off.
func TestNoGateway(t *testing.T) {
	for name, answer := range map[string]http.HandlerFunc{
		"a page":        func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "<html>"+phone) },
		"nothing":       func(http.ResponseWriter, *http.Request) {},
		"other JSON":    func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, `{"result":"sent"}`) },
		"a wrong pair":  func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, `{"result":"token_gone"}`) },
		"a 410 of none": func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusGone) },
		"elsewhere": func(w http.ResponseWriter, r *http.Request) {
			http.Redirect(w, r, "/login", http.StatusTemporaryRedirect)
		},
	} {
		t.Run(name, func(t *testing.T) {
			asked := 0
			server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				asked++
				answer(w, r)
			}))
			defer server.Close()
			roots := x509.NewCertPool()
			roots.AddCert(server.Certificate())
			s := New(Options{URL: server.URL, Token: bearer, RootCAs: roots})
			defer s.CloseIdle()
			for range 2 {
				err := s.Send(t.Context(), skald(push.IOS))
				if push.ResultOf(err) != "refused" || !strings.Contains(err.Error(), "push-gateway") || strings.Contains(err.Error(), phone) {
					t.Errorf("Send = %v, want a refusal that names push-gateway, without the device token", err)
				}
			}
			if asked != 1 {
				t.Errorf("the server got %d requests, want 1", asked)
			}
		})
	}
}

func (s *setup) roots() *x509.CertPool {
	roots := x509.NewCertPool()
	roots.AddCert(s.server.Certificate())
	return roots
}

func TestWrongTokenOrURLIsRefused(t *testing.T) {
	s := newSetup(t)
	wrong := New(Options{URL: s.server.URL, Token: bearer + "x", Now: s.clock, RootCAs: s.roots()})
	defer wrong.CloseIdle()
	for _, err := range []error{wrong.Send(t.Context(), skald(push.IOS)), wrong.Check(t.Context())} {
		if push.ResultOf(err) != "refused" || !strings.Contains(err.Error(), "push-gateway-token-file") || strings.Contains(err.Error(), bearer) {
			t.Errorf("with a wrong token: %v, want a refusal that names push-gateway-token-file, without the token", err)
		}
	}
	if err := s.Check(t.Context()); err != nil {
		t.Errorf("with the right token: Check = %v, want nil", err)
	}
	elsewhere := New(Options{URL: s.server.URL + "/elsewhere", Token: bearer, Now: s.clock, RootCAs: s.roots()})
	defer elsewhere.CloseIdle()
	if err := elsewhere.Check(t.Context()); push.ResultOf(err) != "refused" {
		t.Errorf("where there is no gateway: Check = %v, want refused", err)
	}
	if len(s.sent) != 0 {
		t.Errorf("%d wakes were sent, want 0", len(s.sent))
	}
}

func TestMalformedRequests(t *testing.T) {
	s := newSetup(t)
	good := encode(skald(push.IOS))
	text, err := json.Marshal(good)
	if err != nil {
		t.Fatal(err)
	}
	change := func(old, new string) string { return strings.Replace(string(text), old, new, 1) }
	for _, body := range []string{
		"", "{}", "null", "[]", change("ios", "windows"), change(phone, ""), change(phone, strings.Repeat("x", maxToken+1)),
		change("skald", "other"), change("ab", "zz"), change(`"ab`, `"`), change(`"ttl":3600`, `"ttl":-1`), change(`"ttl"`, `"content":"secret","ttl"`),
		change(`"wake":{`, `"wake":{"content":"secret",`), strings.Repeat(" ", maxRequest) + string(text),
		`{"platform":"ios","token":"t","wake":{"app":"agentknock"}}`, change(`"token"`, `"address":"other","token"`),
	} {
		req := httptest.NewRequestWithContext(t.Context(), http.MethodPost, s.server.URL+Path, strings.NewReader(body))
		req.RequestURI = ""
		req.Header.Set("Authorization", "Bearer "+bearer)
		client := s.server.Client()
		res, err := client.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		got, _ := io.ReadAll(res.Body)
		res.Body.Close()
		if res.StatusCode != 400 || string(got) != `{"result":"invalid"}` {
			t.Errorf("POST %.80s = %d %s, want 400 invalid", body, res.StatusCode, got)
		}
	}
	s.server.Client().CloseIdleConnections()
	if len(s.sent) != 0 {
		t.Errorf("%d wakes were sent, want 0", len(s.sent))
	}
}

func TestClients(t *testing.T) {
	for _, words := range []string{
		"home", "home " + bearer, "home short 5", "home " + bearer + " 0", "home " + bearer + " many", "a/b " + bearer + " 5",
		"home " + bearer + " 5 home " + bearer + "2 5", "home " + bearer + " 5 boat " + bearer + " 6",
	} {
		if _, err := parseClients(strings.Fields(words), byNumber); err == nil || strings.Contains(err.Error(), bearer) {
			t.Errorf("%q: parseClients = %v, want an error without the token", words, err)
		}
	}
	if _, err := parseClients(strings.Fields("home "+bearer+" 5\nboat "+bearer+"2 5\n"), byNumber); err != nil {
		t.Error(err)
	}
}

func TestSplitClients(t *testing.T) {
	home := "home " + bearer + " 5"
	for text, want := range map[string]string{
		"":                                      "",
		"# " + home:                             "",
		home + "\n#boat " + bearer + "2 5\n":    home,
		home + "\n  # boat " + bearer + "2 5\n": home,
		"# name token wakes\n\n" + home + " # Ana's relay": home,
		"home #" + bearer + " 5":                           "home #" + bearer + " 5",
	} {
		if words, err := SplitClients(text); err != nil || strings.Join(words, " ") != want {
			t.Errorf("SplitClients(%q) = %q, %v, want %q", text, words, err, want)
		}
	}
	for _, third := range []string{"boat " + bearer + "2", "boat," + bearer + "2,5", "// boat " + bearer + "2 5", home} {
		if _, err := SplitClients(home + "\n# comment\n" + third); err == nil || !strings.HasPrefix(err.Error(), "line 3: ") || strings.Contains(err.Error(), bearer) {
			t.Errorf("%q: SplitClients = %v, want an error for line 3, without the token", third, err)
		}
	}
}

// Whatever a line holds, it gives nobody access once it is commented out.
func FuzzSplitClients(f *testing.F) {
	f.Add("home " + bearer + " 5 # comment\nboat\t" + bearer + "2 5")
	f.Fuzz(func(t *testing.T, text string) {
		if words, err := SplitClients(text); err == nil {
			if _, err := parseClients(words, byNumber); err != nil {
				t.Errorf("SplitClients(%q) = %q, which parseClients rejects: %v", text, words, err)
			}
		}
		if words, err := SplitClients("#" + strings.ReplaceAll(text, "\n", "\n#")); err != nil || len(words) > 0 {
			t.Errorf("%q commented out gives %q, %v, want no clients", text, words, err)
		}
	})
}
