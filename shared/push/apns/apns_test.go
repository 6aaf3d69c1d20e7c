package apns_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"blindpost/internal/test/emulator/pushtest"
	"blindpost/internal/test/util/memnet"
	"blindpost/internal/util/textfile/textfiletest"
	"blindpost/shared/push"
	"blindpost/shared/push/apns"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// clock is the real time plus an offset that the test controls.
type clock struct{ offset atomic.Int64 }

func (c *clock) now() time.Time           { return time.Now().Add(time.Duration(c.offset.Load())) }
func (c *clock) pass(d time.Duration)     { c.offset.Add(int64(d)) }
func (c *clock) set(offset time.Duration) { c.offset.Store(int64(offset)) }

// setup is a sender with mocks of both APNs environments.
type setup struct {
	*apns.Sender
	production, sandbox *pushtest.APNs
	clock               clock // of the sender
	log                 bytes.Buffer
}

func newSetup(t *testing.T, change ...func(*apns.Options)) *setup {
	t.Helper()
	text, public, err := pushtest.APNsKey()
	if err != nil {
		t.Fatal(err)
	}
	key, err := apns.ReadKey(text)
	if err != nil {
		t.Fatal(err)
	}
	s := &setup{}
	if s.production, err = pushtest.NewAPNs(public, time.Now); err != nil {
		t.Fatal(err)
	}
	if s.sandbox, err = pushtest.NewAPNs(public, time.Now); err != nil {
		t.Fatal(err)
	}
	roots := s.production.Roots()
	roots.AppendCertsFromPEM(s.sandbox.PEM())
	o := apns.Options{
		Key: key, KeyID: s.production.KeyID, TeamID: s.production.TeamID, Topic: s.production.Topic,
		URLs: [2]string{s.production.URL(), s.sandbox.URL()}, RootCAs: roots, Now: s.clock.now,
		Log: slog.New(slog.NewTextHandler(&s.log, nil)),
	}
	for _, f := range change {
		f(&o)
	}
	if s.Sender, err = apns.New(o); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		s.CloseIdle()
		s.production.Close()
		s.sandbox.Close()
		for _, token := range []string{phone, strings.TrimSpace(text)} {
			if strings.Contains(s.log.String(), token) {
				t.Errorf("the log has a token or key:\n%s", s.log.String())
			}
		}
	})
	return s
}

var phone = strings.Repeat("0123456789abcdef", 4)

// wake returns a wake notification for a device token.
func wake(t *testing.T, token string) push.Notification {
	t.Helper()
	n, err := push.Hint{App: push.Skald, Namespace: [32]byte{1}, Text: push.Text{Title: "Skald", Body: "Action required"}}.Wake(push.IOS, token, push.DeviceToken)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func TestWhatAppleGets(t *testing.T) {
	s := newSetup(t)
	s.production.Install(phone)
	n := wake(t, phone)
	n.TTL = time.Hour
	if err := s.Send(t.Context(), n); err != nil {
		t.Fatal(err)
	}
	content := n
	content.Kind = push.Content
	content.Collapse = ""
	content.TTL = 0
	if err := s.Send(t.Context(), content); err != nil {
		t.Fatal(err)
	}
	silent := push.Notification{Token: phone, Platform: push.IOS, Payload: []byte(`{"aps":{"content-available":1}}`)}
	if err := s.Send(t.Context(), silent); err != nil {
		t.Fatal(err)
	}
	sent := s.production.Sent()
	if len(sent) != 3 || s.production.Conns() != 1 {
		t.Fatalf("%d pushes over %d connections, want 3 over 1", len(sent), s.production.Conns())
	}
	first := sent[0]
	if first.Proto != "HTTP/2.0" || first.Path != "/3/device/"+phone || !bytes.Equal(first.Body, n.Payload) {
		t.Errorf("the request is %s %s %s, want HTTP/2, the device's path and the payload", first.Proto, first.Path, first.Body)
	}
	for i, want := range []map[string]string{
		{"Apns-Topic": "org.example.app", "Apns-Push-Type": "alert", "Apns-Priority": "10", "Apns-Collapse-Id": n.Collapse},
		{"Apns-Push-Type": "alert", "Apns-Priority": "10", "Apns-Collapse-Id": "", "Apns-Expiration": ""},
		{"Apns-Push-Type": "background", "Apns-Priority": "5"},
	} {
		for name, value := range want {
			if got := sent[i].Header.Get(name); got != value {
				t.Errorf("push %d: %s is %q, want %q", i, name, got, value)
			}
		}
	}
	var expires int64
	if _, err := fmt.Sscan(first.Header.Get("Apns-Expiration"), &expires); err != nil || time.Until(time.Unix(expires, 0)).Round(time.Minute) != time.Hour {
		t.Errorf("Apns-Expiration = %q, want an hour from now", first.Header.Get("Apns-Expiration"))
	}
}

// TestAnswers has a row for each answer of APNs: https://developer.apple.com/documentation/usernotifications/handling-notification-responses-from-apns
func TestAnswers(t *testing.T) {
	const gone, ok = "token_gone", "ok"
	tests := []struct {
		status int
		reason string
		want   string // as in metrics
		paused bool   // other pushes wait too
		advice string
	}{
		{200, "", ok, false, ""},
		{400, "BadCollapseId", "invalid", false, ""},
		{400, "BadDeviceToken", "suspended", false, ""},
		{400, "BadExpirationDate", "invalid", false, ""},
		{400, "BadMessageId", "invalid", false, ""},
		{400, "BadPriority", "invalid", false, ""},
		{400, "BadTopic", "refused", true, "push-apns-topic"},
		{400, "DeviceTokenNotForTopic", "suspended", false, ""},
		{400, "DuplicateHeaders", "invalid", false, ""},
		{400, "ExpiredToken", gone, false, ""}, // in some of Apple's tables
		{400, "IdleTimeout", "invalid", false, ""},
		{400, "InvalidPushType", "invalid", false, ""},
		{400, "MissingDeviceToken", "invalid", false, ""},
		{400, "MissingTopic", "refused", true, "push-apns-topic"},
		{400, "PayloadEmpty", "invalid", false, ""},
		{400, "TopicDisallowed", "refused", true, "push-apns-topic"},
		{403, "BadCertificate", "refused", true, "push-apns-key-id"},
		{403, "BadCertificateEnvironment", "refused", true, "push-apns-key-id"},
		{403, "BadEnvironmentKeyIdInToken", "refused", true, "push-apns-environment"},
		{403, "BadEnvironmentKeyInToken", "refused", true, "push-apns-environment"}, // the spelling that APNs actually uses
		{403, "ExpiredProviderToken", "refused", true, "clock"},
		{403, "Forbidden", "refused", true, "push-apns-key-id"},
		{403, "InvalidProviderToken", "refused", true, "push-apns-key-id"},
		{403, "MissingProviderToken", "refused", true, "push-apns-key-id"},
		{403, "UnrelatedKeyIdInToken", "refused", true, "push-apns-key-id"},
		{403, "SomethingNew", "refused", true, "push-apns-key-id"},
		{404, "BadPath", "invalid", false, ""},
		{405, "MethodNotAllowed", "invalid", false, ""},
		{410, "ExpiredToken", gone, false, ""},
		{410, "Unregistered", gone, false, ""},
		{413, "PayloadTooLarge", "invalid", false, ""},
		{429, "TooManyProviderTokenUpdates", "failed", true, ""},
		{429, "TooManyRequests", "failed", false, ""},
		{500, "InternalServerError", "failed", true, ""},
		{503, "ServiceUnavailable", "failed", true, ""},
		{503, "Shutdown", "failed", true, ""},
		{502, "<html>", "failed", true, ""},
		{200, "<html>", "refused", true, "something between"},
		{302, "<html>", "refused", true, "something between"},
		{410, "<html>", "refused", true, "something between"},
		{407, "<html>", "refused", true, "something between"},
	}
	for _, tt := range tests {
		t.Run(fmt.Sprintf("%d %s", tt.status, tt.reason), func(t *testing.T) {
			s := newSetup(t)
			s.production.Install(phone)
			other := strings.Repeat("ab", 32)
			s.production.Install(other)
			body := fmt.Sprintf(`{"reason":%q}`, tt.reason)
			f := pushtest.Fault{Status: tt.status, Body: body}
			if tt.reason == "<html>" {
				f.Body = "<html>" + phone
				f.Header = map[string]string{"Apns-Id": ""}
			}
			s.production.Inject(func() pushtest.Fault { return f })
			s.sandbox.Inject(func() pushtest.Fault { return f })
			err := s.Send(t.Context(), wake(t, phone))
			if got := push.ResultOf(err); got != tt.want {
				t.Errorf("Send = %s, %v; want %s", got, err, tt.want)
			}
			if err != nil && (strings.Contains(err.Error(), phone) || !strings.Contains(err.Error(), tt.advice)) {
				t.Errorf("Send = %v, want the advice %q and no device token", err, tt.advice)
			}
			s.production.Inject(nil)
			s.sandbox.Inject(nil)
			err = s.Send(t.Context(), wake(t, other))
			if (err != nil) != tt.paused || (tt.paused && push.AfterOf(err) <= 0) {
				t.Errorf("Send to another phone = %v, want paused: %t", err, tt.paused)
			}
			s.clock.pass(push.AfterOf(err) + time.Millisecond)
			if err := s.Send(t.Context(), wake(t, other)); err != nil {
				t.Errorf("after the pause: Send = %v, want nil", err)
			}
		})
	}
}

// A provider that stays broken is asked less and less often.
func TestPausesGrow(t *testing.T) {
	s := newSetup(t)
	s.production.Install(phone)
	var asked atomic.Int64
	s.production.Inject(func() pushtest.Fault { asked.Add(1); return pushtest.Fault{Status: 503, Body: `{"reason":"Shutdown"}`} })
	for range 3600 {
		if err := s.Send(t.Context(), wake(t, phone)); push.ResultOf(err) != "failed" {
			t.Fatal(err)
		}
		s.clock.pass(time.Second)
	}
	if n := asked.Load(); n < 15 || n > 25 {
		t.Errorf("APNs got %d requests in an hour, want 15 to 25", n)
	}
}

// APNs says when a device token became invalid. If the phone has registered the token after that, it is kept
// ("suspended").
func TestADeadTokenAgainstItsTime(t *testing.T) {
	s := newSetup(t)
	died := time.Now().Add(-time.Hour)
	s.production.Remove(phone, "Unregistered", died)
	n := wake(t, phone)
	float := fmt.Sprintf(`{"reason":"Unregistered","timestamp":%.12e}`, float64(died.UnixMilli()))
	for _, tt := range []struct {
		at   time.Time
		body string
		want string
	}{
		{time.Time{}, "", "token_gone"}, {died.Add(-time.Minute), "", "token_gone"}, {died.Add(time.Minute), "", "suspended"},
		{died.Add(time.Minute), float, "suspended"}, {died.Add(-time.Minute), float, "token_gone"},
		{died.Add(time.Minute), `{"reason":"Unregistered"}`, "token_gone"}, {died, `{"reason":"Unregistered","timestamp":"soon"}`, "refused"},
	} {
		s.production.Inject(nil)
		if tt.body != "" {
			s.production.Inject(func() pushtest.Fault { return pushtest.Fault{Status: 410, Body: tt.body} })
		}
		n.TokenAt = tt.at
		if err := s.Send(t.Context(), n); push.ResultOf(err) != tt.want {
			t.Errorf("Send with a token registered at %v = %v, want %s", tt.at, err, tt.want)
		}
	}
}

// An app from Xcode has a token of the sandbox. It is found there, and remembered.
func TestTokenOfTheOtherEnvironment(t *testing.T) {
	s := newSetup(t)
	s.sandbox.Install(phone)
	for range 3 {
		if err := s.Send(t.Context(), wake(t, phone)); err != nil {
			t.Fatal(err)
		}
	}
	if p, q := len(s.production.Sent()), len(s.sandbox.Sent()); p != 1 || q != 3 {
		t.Errorf("asked production %d times and the sandbox %d times, want 1 and 3", p, q)
	}
	if n := strings.Count(s.log.String(), "other environment"); n != 1 {
		t.Errorf("logged %d times, want 1:\n%s", n, s.log.String())
	}
}

// A token is not considered invalid until both environments have rejected it.
func TestTheOtherEnvironmentIsAway(t *testing.T) {
	for _, f := range []pushtest.Fault{
		{Status: 503, Body: `{"reason":"Shutdown"}`}, {Status: 429, Body: `{"reason":"TooManyRequests"}`}, {Cut: true}, {Status: 502, Body: "<html>"},
	} {
		s := newSetup(t)
		s.sandbox.Install(phone)
		s.sandbox.Inject(func() pushtest.Fault { return f })
		err := s.Send(t.Context(), wake(t, phone))
		if push.ResultOf(err) != "failed" || push.AfterOf(err) > time.Minute {
			t.Errorf("%+v: Send = %v, retry after %v, want failed and at most a minute", f, err, push.AfterOf(err))
		}
		s.sandbox.Inject(nil)
		s.clock.pass(push.AfterOf(err) + time.Millisecond)
		if err := s.Send(t.Context(), wake(t, phone)); err != nil {
			t.Errorf("after %+v: Send = %v, want nil", f, err)
		}
	}
}

// A key may be valid for one environment only. A token that this environment rejects is then
// suspended, and pushes to other tokens continue.
func TestAKeyOfOneEnvironment(t *testing.T) {
	s := newSetup(t)
	other := strings.Repeat("ab", 32)
	s.production.Install(other)
	s.sandbox.Inject(func() pushtest.Fault {
		return pushtest.Fault{Status: 403, Body: `{"reason":"BadEnvironmentKeyInToken"}`}
	})
	if err := s.Send(t.Context(), wake(t, phone)); push.ResultOf(err) != "suspended" {
		t.Errorf("Send = %v, want suspended", err)
	}
	if err := s.Send(t.Context(), wake(t, other)); err != nil {
		t.Errorf("another phone: Send = %v, want nil", err)
	}
}

// The hint follows both answers. It is logged although another token was suspended for another reason, and
// the errors repeat it during the suspension.
func TestHintsOfASuspension(t *testing.T) {
	const uncovered = "may belong to the sandbox environment, which the key does not cover"
	for _, tt := range []struct{ first, second, want string }{
		{"BadDeviceToken", "BadEnvironmentKeyInToken", uncovered},
		{"BadDeviceToken", "BadEnvironmentKeyIdInToken", uncovered},
		{"BadDeviceToken", "Forbidden", "push-apns-topic"},
		{"DeviceTokenNotForTopic", "BadEnvironmentKeyInToken", "push-apns-topic"},
	} {
		t.Run(tt.first+" "+tt.second, func(t *testing.T) {
			s := newSetup(t)
			s.Send(t.Context(), wake(t, strings.Repeat("ab", 32)))
			s.production.Inject(func() pushtest.Fault { return pushtest.Fault{Status: 400, Body: `{"reason":"` + tt.first + `"}`} })
			s.sandbox.Inject(func() pushtest.Fault { return pushtest.Fault{Status: 403, Body: `{"reason":"` + tt.second + `"}`} })
			for range 2 {
				err := s.Send(t.Context(), wake(t, phone))
				if push.ResultOf(err) != "suspended" || push.AfterOf(err) < 23*time.Hour || !strings.Contains(err.Error(), tt.want) {
					t.Errorf("Send = %v, retry after %v, want suspended for a day with the hint %q", err, push.AfterOf(err), tt.want)
				}
			}
			if n := strings.Count(s.log.String(), tt.want); n != 1 {
				t.Errorf("logged %q %d times, want 1:\n%s", tt.want, n, s.log.String())
			}
		})
	}
}

// With a wrong topic every token is refused. None is forgotten, and the operator is told
// once.
func TestAWrongTopicForgetsNoTokens(t *testing.T) {
	s := newSetup(t)
	for i := range 50 {
		token := fmt.Sprintf("%064x", i)
		s.production.InstallOther(token)
		for range 3 {
			err := s.Send(t.Context(), wake(t, token))
			if push.ResultOf(err) != "suspended" || push.AfterOf(err) < 23*time.Hour {
				t.Fatalf("token %d: Send = %v, retry after %v, want suspended for a day", i, err, push.AfterOf(err))
			}
		}
	}
	if n := len(s.production.Sent()) + len(s.sandbox.Sent()); n != 100 {
		t.Errorf("asked %d times, want once in each environment for each token", n)
	}
	if n := strings.Count(s.log.String(), "push-apns-topic"); n != 1 {
		t.Errorf("logged %d times, want 1", n)
	}
	s.production.Install(fmt.Sprintf("%064x", 7)) // the operator has put it right
	if err := s.Send(t.Context(), wake(t, fmt.Sprintf("%064x", 7))); push.ResultOf(err) != "suspended" {
		t.Errorf("before the day is over: Send = %v, want suspended", err)
	}
}

func TestNoDeviceToken(t *testing.T) {
	s := newSetup(t)
	for _, token := range []string{"x", "abc", "../../3/device/" + phone, phone + "?a=b", strings.Repeat("ab", 201), "%61%62"} {
		if err := s.Send(t.Context(), wake(t, token)); !errors.Is(err, push.ErrTokenGone) {
			t.Errorf("%q: Send = %v, want ErrTokenGone", token, err)
		}
	}
	if n := len(s.production.Sent()); n != 0 {
		t.Errorf("%d pushes to malformed tokens were sent, want 0", n)
	}
}

// Over a day, the provider token is never older than an hour, and never renewed within
// 20 minutes; APNs checks both. Then the clock of the relay is set to and fro.
func TestProviderTokens(t *testing.T) {
	var appleClock clock
	text, public, err := pushtest.APNsKey()
	if err != nil {
		t.Fatal(err)
	}
	key, err := apns.ReadKey(text)
	if err != nil {
		t.Fatal(err)
	}
	apple, err := pushtest.NewAPNs(public, appleClock.now)
	if err != nil {
		t.Fatal(err)
	}
	defer apple.Close()
	var ours clock
	open := func() *apns.Sender {
		s, err := apns.New(apns.Options{
			Key: key, KeyID: apple.KeyID, TeamID: apple.TeamID, Topic: apple.Topic,
			URLs: [2]string{apple.URL(), apple.URL()}, RootCAs: apple.Roots(), Now: ours.now,
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(s.CloseIdle)
		return s
	}
	apple.Install(phone)
	s, other := open(), open() // two processes with one key
	tokens := map[string]bool{}
	for minute := range 24 * 60 {
		if minute%100 == 99 {
			other.CloseIdle()
			other = open() // the second process restarts now and then
		}
		for _, p := range []*apns.Sender{s, other} {
			if err := p.Send(t.Context(), wake(t, phone)); err != nil {
				t.Fatalf("after %d minutes: Send = %v, want nil", minute, err)
			}
		}
		for _, sent := range apple.Sent() {
			tokens[sent.Header.Get("Authorization")] = true
		}
		ours.pass(time.Minute)
		appleClock.pass(time.Minute)
	}
	if n := len(tokens); n < 48 || n > 49 {
		t.Errorf("%d provider tokens in a day, want 48 or 49", n)
	}
	day := time.Duration(ours.offset.Load())
	for _, step := range []time.Duration{-20 * time.Minute, 4 * time.Minute} {
		ours.set(day + step)
		if err := s.Send(t.Context(), wake(t, phone)); err != nil && !strings.Contains(err.Error(), "TooManyProviderTokenUpdates") {
			t.Errorf("with a clock that is wrong by %v: Send = %v, want nil or TooManyProviderTokenUpdates", step, err)
		}
		ours.pass(10 * time.Minute)
		appleClock.pass(10 * time.Minute)
		day += 10 * time.Minute
	}
	ours.set(day + 3*time.Hour)
	if err := s.Send(t.Context(), wake(t, phone)); push.ResultOf(err) != "refused" || !strings.Contains(err.Error(), "clock") {
		t.Errorf("with a clock that is 3 hours ahead: Send = %v, want a refusal that mentions the clock", err)
	}
	ours.set(day + 20*time.Minute)
	appleClock.pass(20 * time.Minute)
	if err := s.Send(t.Context(), wake(t, phone)); err != nil {
		t.Errorf("with the clock corrected: Send = %v, want nil", err)
	}
}

// A provider token that is first used just before its 30-minute period ends is kept for 20 minutes, because APNs
// rejects an earlier renewal.
func TestATokenStaysAfterItsFirstUse(t *testing.T) {
	var c clock
	c.set(time.Until(time.Date(2030, 1, 1, 10, 34, 0, 0, time.UTC)))
	text, public, err := pushtest.APNsKey()
	if err != nil {
		t.Fatal(err)
	}
	key, err := apns.ReadKey(text)
	if err != nil {
		t.Fatal(err)
	}
	apple, err := pushtest.NewAPNs(public, c.now)
	if err != nil {
		t.Fatal(err)
	}
	defer apple.Close()
	apple.Install(phone)
	s, err := apns.New(apns.Options{
		Key: key, KeyID: apple.KeyID, TeamID: apple.TeamID, Topic: apple.Topic,
		URLs: [2]string{apple.URL(), apple.URL()}, RootCAs: apple.Roots(), Now: c.now,
	})
	if err != nil {
		t.Fatal(err)
	}
	defer s.CloseIdle()
	for _, minutes := range []time.Duration{0, 2, 17, 2, 11, 10} { // the periods end at 10:35 and 11:05
		c.pass(minutes * time.Minute)
		if err := s.Send(t.Context(), wake(t, phone)); err != nil {
			t.Errorf("at %s: Send = %v, want nil", c.now().UTC().Format("15:04"), err)
		}
	}
}

func TestConnectionsThatEnd(t *testing.T) {
	for name, f := range map[string]pushtest.Fault{
		"reset stream": {Reset: true}, "reset stream after": {Reset: true, After: true},
		"cut": {Cut: true}, "cut after": {Cut: true, After: true},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSetup(t)
			s.production.Install(phone)
			s.production.Inject(func() pushtest.Fault { return f })
			err := s.Send(t.Context(), wake(t, phone))
			if push.ResultOf(err) != "failed" || strings.Contains(err.Error(), phone) {
				t.Errorf("Send = %v, want failed, without the device token", err)
			}
			s.production.Inject(nil)
			s.clock.pass(push.AfterOf(err) + time.Millisecond)
			if err := s.Send(t.Context(), wake(t, phone)); err != nil {
				t.Errorf("afterwards: Send = %v, want nil", err)
			}
		})
	}
}

// APNs may end the connection at any time with GOAWAY; no push is lost for it.
func TestGoAway(t *testing.T) {
	s := newSetup(t)
	s.production.Install(phone)
	var n atomic.Int64
	s.production.Inject(func() pushtest.Fault { return pushtest.Fault{GoAway: n.Add(1)%50 == 0, Delay: time.Millisecond} })
	var all sync.WaitGroup
	var failed atomic.Int64
	for range 20 {
		all.Go(func() {
			for range 50 {
				ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
				if err := s.Send(ctx, wake(t, phone)); err != nil {
					failed.Add(1)
					t.Log(err)
				}
				cancel()
			}
		})
	}
	all.Wait()
	if failed.Load() != 0 {
		t.Errorf("%d of 1000 pushes failed", failed.Load())
	}
	t.Logf("%d connections", s.production.Conns())
}

// The test runs on fake time, so a push times out only if it is stuck, and not because the machine is busy.
func TestABurstAboveTheStreamsOfAConnection(t *testing.T) {
	for _, c := range []struct{ streams, pushes int }{{1, 3}, {1, 100}, {10, 500}, {250, 2000}} {
		t.Run(fmt.Sprintf("%d pushes over %d streams", c.pushes, c.streams), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, apple := newSetupInMemory(t, c.streams, 0)
				apple.Inject(func() pushtest.Fault { return pushtest.Fault{Delay: time.Millisecond} })
				n := wake(t, phone)
				for _, connection := range []string{"a new", "an open"} {
					errs := make([]error, c.pushes)
					var all sync.WaitGroup
					for i := range errs {
						all.Go(func() { errs[i] = s.Send(t.Context(), n) })
					}
					all.Wait()
					if failed := slices.DeleteFunc(errs, func(err error) bool { return err == nil }); len(failed) > 0 {
						t.Fatalf("on %s connection, %d pushes failed, want 0; one of them: %v", connection, len(failed), failed[0])
					}
					if got := len(apple.Sent()); got != c.pushes {
						t.Fatalf("on %s connection, %d pushes arrived, want %d", connection, got, c.pushes)
					}
				}
			})
		})
	}
}

// A connection that got GOAWAY may still have a response pending. Later pushes use a new connection
// and do not wait for it.
func TestGoAwayWithAStreamLeft(t *testing.T) {
	s := newSetup(t)
	s.production.Install(phone)
	slow := make(chan error)
	begun := make(chan struct{})
	release := make(chan struct{})
	var n atomic.Int64
	s.production.Inject(func() pushtest.Fault {
		switch n.Add(1) {
		case 1:
			close(begun)
			return pushtest.Fault{Until: release}
		case 2:
			return pushtest.Fault{GoAway: true}
		}
		return pushtest.Fault{}
	})
	go func() { slow <- s.Send(t.Context(), wake(t, phone)) }()
	<-begun
	for i := range 20 {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		if err := s.Send(ctx, wake(t, phone)); err != nil {
			t.Fatalf("push %d: Send = %v, want nil", i, err)
		}
		cancel()
	}
	close(release)
	if err := <-slow; err != nil {
		t.Errorf("the pending Send = %v, want nil", err)
	}
	if n := s.production.Conns(); n != 2 {
		t.Errorf("%d connections, want 2", n)
	}
}

func TestNobodyAnswers(t *testing.T) {
	s := newSetup(t)
	s.production.Close()
	err := s.Send(t.Context(), wake(t, phone))
	if push.ResultOf(err) != "failed" || strings.Contains(err.Error(), phone) || !strings.Contains(err.Error(), "443") {
		t.Errorf("Send = %v, want failed, with a mention of port 443 and no device token", err)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if err := s.Send(ended, wake(t, phone)); !errors.Is(err, context.Canceled) && push.ResultOf(err) != "failed" {
		t.Errorf("with an ended context: Send = %v, want Canceled or failed", err)
	}
	untrusted := newSetup(t, func(o *apns.Options) { o.RootCAs = nil })
	if err := untrusted.Send(t.Context(), wake(t, phone)); err == nil || !strings.Contains(err.Error(), "certificate") {
		t.Errorf("with an untrusted certificate: Send = %v, want a certificate error", err)
	}
}

func TestCheck(t *testing.T) {
	s := newSetup(t)
	if err := s.Check(t.Context()); err != nil {
		t.Errorf("with good credentials: Check = %v, want nil", err)
	}
	wrong := newSetup(t, func(o *apns.Options) { o.KeyID = "KEY0000000" })
	if err := wrong.Check(t.Context()); err == nil || !strings.Contains(err.Error(), "push-apns-key-id") {
		t.Errorf("with a wrong key id: Check = %v, want an error that names push-apns-key-id", err)
	}
	topic := newSetup(t, func(o *apns.Options) { o.Topic = "org.example.wrong" })
	if err := topic.Check(t.Context()); err == nil || !strings.Contains(err.Error(), "push-apns-topic") {
		t.Errorf("with a wrong topic: Check = %v, want an error that names push-apns-topic", err)
	}
}

func TestReadKey(t *testing.T) {
	good, _, err := pushtest.APNsKey()
	if err != nil {
		t.Fatal(err)
	}
	for form, data := range textfiletest.Forms(good) {
		if _, err := apns.ReadKey(string(data)); err != nil {
			t.Errorf("%s: ReadKey = %v, want nil", form, err)
		}
	}
	if _, err := apns.ReadKey("\n " + good + "\n"); err != nil {
		t.Errorf("a good key: ReadKey = %v, want nil", err)
	}
	for _, text := range []string{"", "secret", "-----BEGIN PRIVATE KEY-----\nc2VjcmV0\n-----END PRIVATE KEY-----\n", strings.ReplaceAll(good, "PRIVATE", "EC PRIVATE")[:40]} {
		if _, err := apns.ReadKey(text); err == nil || strings.Contains(err.Error(), "c2VjcmV0") {
			t.Errorf("%q: ReadKey = %v, want an error that does not quote the key", text, err)
		}
	}
	if _, err := apns.New(apns.Options{}); err == nil {
		t.Error("New without a key succeeded, want an error")
	}
}

// newSetupInMemory returns a sender for a synctest bubble, and the mock of both its environments, which knows the phone.
// streams limits the streams of a connection, and idle is the sender's option. For both, 0 is the default.
func newSetupInMemory(t *testing.T, streams int, idle time.Duration) (*apns.Sender, *pushtest.APNs) {
	t.Helper()
	text, public, err := pushtest.APNsKey()
	if err != nil {
		t.Fatal(err)
	}
	key, err := apns.ReadKey(text)
	if err != nil {
		t.Fatal(err)
	}
	network := memnet.Listen()
	apple, err := pushtest.NewThrottledAPNs(network, public, streams)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(apple.Close)
	apple.Install(phone)
	s, err := apns.New(apns.Options{
		Key: key, KeyID: apple.KeyID, TeamID: apple.TeamID, Topic: apple.Topic, URLs: [2]string{apple.URL(), apple.URL()},
		RootCAs: apple.Roots(), Dial: network.Dial, Idle: idle,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.CloseIdle)
	return s, apple
}

// A Lambda process that was frozen for a long time has a dead connection, so an idle connection
// must not be reused.
func TestConnectionsThatAreIdle(t *testing.T) {
	for idle, want := range map[time.Duration]int{0: 1, 20 * time.Second: 2} {
		synctest.Test(t, func(t *testing.T) {
			s, apple := newSetupInMemory(t, 0, idle)
			for range 2 {
				if err := s.Send(t.Context(), wake(t, phone)); err != nil {
					t.Error(err)
				}
				time.Sleep(30 * time.Second)
			}
			if n := apple.Conns(); n != want {
				t.Errorf("idle for %v: %d connections, want %d", idle, n, want)
			}
		})
	}
}
