package browser

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"blindpost/internal/test/rig"
	"blindpost/shared/client/skald"
	"blindpost/shared/standalone"
)

const (
	home   = "https://localhost:8443"
	passed = http.StatusTeapot // the answer of the next handler
)

func request(p *Page, method, url, header string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	r := httptest.NewRequest(method, url, nil)
	if name, value, ok := strings.Cut(header, ": "); ok {
		r.Header.Set(name, value)
	}
	p.Before(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(passed) })).ServeHTTP(w, r)
	return w
}

func TestRequestsThatStartNoAgent(t *testing.T) {
	p := New(t.Context(), Options{URL: "wss://localhost:1", LocalOnly: true})
	for _, c := range []struct {
		method, url, header string
		want                int
	}{
		{"GET", home + "/try/", "", 200},
		{"GET", "https://[::1]:8443/try/sw.js", "", 200},
		{"GET", home + "/", "", 302},
		{"GET", home + "/try", "", 302},
		{"GET", home + "/try/../browser.go", "", 404},
		{"GET", home + "/try/pairing", "", 404},
		{"GET", home + "/try/app/index.html", "", 404},
		{"POST", home + "/v1/device/x/claim", "", passed},
		{"POST", home + "/try/pairing", "Sec-Fetch-Site: cross-site", 403},
		{"POST", home + "/try/pairing", "Origin: https://other.example", 403},
		{"POST", home + "/try/pairing", "X-Forwarded-For: 192.0.2.1", passed},
		{"GET", "https://relay.example/try/", "", passed},
	} {
		w := request(p, c.method, c.url, c.header)
		if w.Code != c.want || (w.Code == 200 && !strings.HasPrefix(w.Header().Get("Content-Security-Policy"), "default-src 'none'")) {
			t.Errorf("%+v: status %d with %v, want the listed status, and a policy with 200", c, w.Code, w.Header())
		}
	}
	if p.agent.run != nil {
		t.Error("the requests started the demo agent, want it not started")
	}
}

func TestPageUnderASubPath(t *testing.T) {
	s := newStage(t)
	for _, path := range []string{"/", "/try"} {
		asked, _ := url.Parse(home + "/relay" + path)
		to, err := asked.Parse(request(s.page, "GET", home+path, "").Header().Get("Location"))
		if err != nil || to.String() != home+"/relay/try/" {
			t.Errorf("%s leads to %v: %v, want /relay/try/", asked, to, err)
		}
	}
	code, err := skald.ParsePairingQR(request(s.page, "POST", home+"/try/pairing", "X-Forwarded-Prefix: /relay/").Body.Bytes())
	if err != nil || code.RelayURL != "wss://localhost:8443/relay/v1/ws" {
		t.Errorf("the code names %q: %v, want wss://localhost:8443/relay/v1/ws", code.RelayURL, err)
	}
}

// fixture is a relay with a page. Its context only keeps a broken test from hanging.
type fixture struct {
	*testing.T
	ctx   context.Context
	relay *rig.Relay
	page  *Page
	down  atomic.Bool // the agent cannot dial
}

func newStage(t *testing.T) *fixture {
	limits := rig.OpenLimits()
	limits.Relay.ConnectionsPerIP = 0
	s := &fixture{T: t, relay: rig.InProcess(t, standalone.Config{Limits: limits})}
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	t.Cleanup(cancel)
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		if s.down.Load() {
			return nil, errors.New("the cable is out")
		}
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	s.ctx = ctx
	s.page = New(ctx, Options{URL: "wss://" + s.relay.Address, Dial: skald.DialOptions{TLSConfig: s.relay.TLS(), DialContext: dial}})
	return s
}

func (s *fixture) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *fixture) code() *httptest.ResponseRecorder {
	return request(s.page, "POST", "https://"+s.relay.Address+"/try/pairing", "")
}

// visitor is a phone that has paired with the demo agent.
type visitor struct {
	*fixture
	client *skald.Client
	events chan skald.Event
	ended  chan error
}

// visit pairs a phone, which stays connected and has been greeted.
func (s *fixture) visit() visitor {
	s.Helper()
	code, err := skald.ParsePairingQR(s.code().Body.Bytes())
	s.must(err)
	v := visitor{fixture: s, events: make(chan skald.Event, 1000), ended: make(chan error, 1)}
	v.client, err = skald.NewClient(skald.ClientConfig{
		Store: &skald.MemoryStore{}, OnEvent: skald.ToChannel(v.events), Dial: skald.DialOptions{TLSConfig: s.relay.TLS()},
		Backoff: skald.Backoff{Min: 20 * time.Millisecond, Max: time.Second},
	})
	s.must(err)
	s.must(v.client.Pair(s.ctx, code))
	go func() { v.ended <- v.client.Run(s.ctx) }()
	digits, _ := v.client.Fingerprint()
	v.waitForText(digits.String())
	return v
}

// asked returns the id of the first request.
func (v visitor) asked() string {
	v.Helper()
	v.says(skald.KindHello, "{}")
	return regexp.MustCompile(`"request_id":"([^"]+)"`).FindStringSubmatch(v.waitForText("delete 3 old backups"))[1]
}

// waitForText returns the next message that holds a text.
func (v visitor) waitForText(want string) string {
	v.Helper()
	for {
		select {
		case <-v.ctx.Done():
			v.Fatalf("no message with %s", want)
		case e := <-v.events:
			if m, ok := e.(skald.Message); ok && strings.Contains(string(m.Payload.Body), want) {
				return string(m.Payload.Body)
			}
		}
	}
}

func (v visitor) says(kind skald.Kind, body string) {
	v.Helper()
	v.must(v.client.Send(v.ctx, skald.Payload{Kind: kind, Body: []byte(body)}, false))
}

func (v visitor) isRevoked() {
	v.Helper()
	if err := <-v.ended; !errors.Is(err, skald.ErrRevoked) {
		v.Fatalf("the phone has ended with %v", err)
	}
}

func TestOnlyAVisitorsFirstAnswerToItsOwnRequestCounts(t *testing.T) {
	s := newStage(t)
	v, other := s.visit(), s.visit()
	own := v.asked()
	foreign := other.asked()
	const answer = `{"request_id":"%s","decision":"%s"}`
	v.says(skald.KindApprovalResponse, fmt.Sprintf(answer, foreign, "approved"))
	v.says(skald.KindApprovalResponse, fmt.Sprintf(answer, own, "rejected"))
	v.says(skald.KindApprovalResponse, fmt.Sprintf(answer, own, "approved"))
	// Messages of different phones may be handled in any order, so wait until the first phone's has been refused.
	v.waitForText(`"accepted":false`)
	other.says(skald.KindApprovalResponse, fmt.Sprintf(answer, foreign, "rejected"))
	for _, each := range []visitor{v, other} {
		if said := each.waitForText("You said"); !strings.Contains(said, "You said no") {
			t.Errorf("the agent says %s, want 'You said no'", said)
		}
	}
	v.says(skald.KindLogout, "{}")
	v.isRevoked()
}

func TestOnePhoneTooManyRevokesTheOldest(t *testing.T) {
	s := newStage(t)
	first := s.visit()
	for range maxPhones {
		s.visit()
	}
	first.isRevoked()
	if n := len(s.page.agent.conversation.inbox.Agent().Peers()); n != maxPhones {
		t.Errorf("the agent knows %d phones, want maxPhones", n)
	}
}

func TestAgentThatCannotConnectSaysWhyAndRests(t *testing.T) {
	s := newStage(t)
	s.down.Store(true)
	if w := s.code(); w.Code != http.StatusServiceUnavailable || !strings.Contains(w.Body.String(), "the cable is out") {
		t.Fatalf("status %d: %s, want 503 with the dial error", w.Code, w.Body)
	}
	if s.page.agent.run.Err() == nil {
		t.Error("the agent still runs after a failed dial, want it stopped")
	}
	s.down.Store(false)
	s.visit()
}
