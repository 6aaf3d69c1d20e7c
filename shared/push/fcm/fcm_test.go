package fcm_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"net"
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
	"blindpost/shared/push/fcm"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// setup is a sender with a mock of FCM.
type setup struct {
	*fcm.Sender
	google       *pushtest.FCM
	offset       atomic.Int64 // of the clock of the sender
	googleOffset atomic.Int64
	log          bytes.Buffer
}

func newSetup(t *testing.T) *setup {
	t.Helper()
	return newSetupOn(t, nil, nil)
}

// newSetupOn is newSetup for the network of a listener and its dial function. Both are nil for loopback.
func newSetupOn(t *testing.T, l net.Listener, dial push.Dial) *setup {
	t.Helper()
	s := &setup{}
	var err error
	s.google, err = pushtest.NewFCMOn(l, func() time.Time { return time.Now().Add(time.Duration(s.googleOffset.Load())) })
	if err != nil {
		t.Fatal(err)
	}
	account, err := fcm.ReadAccount(s.google.Account())
	if err != nil {
		t.Fatal(err)
	}
	s.Sender, err = fcm.New(fcm.Options{
		Account: account, URL: s.google.URL(), RootCAs: s.google.Roots(), Dial: dial, Log: slog.New(slog.NewTextHandler(&s.log, nil)),
		Now: func() time.Time { return time.Now().Add(time.Duration(s.offset.Load())) },
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		s.CloseIdle()
		s.google.Close()
		if strings.Contains(s.log.String(), phone) || strings.Contains(s.log.String(), fid) {
			t.Errorf("the log has a token:\n%s", s.log.String())
		}
	})
	s.google.Install(phone)
	s.google.InstallFID(fid)
	return s
}

const (
	phone = "dGhpc2lzYXRva2Vu:APA91bSecretRegistrationToken"
	fid   = "cSecretInstallation0id"
)

func wake(t *testing.T, app push.App, token string, a push.Address) push.Notification {
	t.Helper()
	n, err := push.Hint{App: app, Namespace: [32]byte{1}}.Wake(push.Android, token, a)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func TestWhatGoogleGets(t *testing.T) {
	s := newSetup(t)
	skald, knock := wake(t, push.Skald, phone, push.DeviceToken), wake(t, push.Agentknock, fid, push.InstallationID)
	skald.TTL = 7 * 24 * time.Hour
	knock.TTL = 100 * 24 * time.Hour
	content, _, err := push.SkaldPayload(push.Android, push.SkaldMessage{Nonce: []byte{1}, Ciphertext: []byte("<&>")}, push.Text{})
	if err != nil {
		t.Fatal(err)
	}
	zeros := strings.Repeat("0", 64)
	for _, tt := range []struct {
		n    push.Notification
		want string
	}{
		{skald, `{"message":{"token":"` + phone + `","data":{"ns":"01` + zeros[2:] + `","wake":"true"},"android":{"priority":"high","ttl":"604800s"}}}`},
		{knock, `{"message":{"fid":"` + fid + `","data":{"type":"wake"},"android":{"priority":"high","ttl":"2419200s"}}}`},
		{push.Notification{Token: phone, Platform: push.Android, Payload: content, Kind: push.Content},
			`{"message":{"token":"` + phone + `","data":{"ns":"` + zeros + `","sender":"` + zeros + `","n":"01","c":"PCY+"},"android":{"priority":"high"}}}`},
	} {
		if err := s.Send(t.Context(), tt.n); err != nil {
			t.Fatal(err)
		}
		sent := s.google.Sent()
		if len(sent) != 1 || string(sent[0].Body) != tt.want || sent[0].Proto != "HTTP/2.0" || sent[0].Path != "/v1/projects/example-project/messages:send" {
			t.Errorf("got %s %s\nwant %s", sent[0].Path, sent[0].Body, tt.want)
		}
	}
	if s.google.Issued() != 1 || s.google.Conns() != 1 {
		t.Errorf("%d access tokens, %d connections, want 1 and 1", s.google.Issued(), s.google.Conns())
	}
}

// TestAnswers has a row for each answer of FCM: https://firebase.google.com/docs/cloud-messaging/error-codes
func TestAnswers(t *testing.T) {
	const text = "The registration token is not a valid FCM registration token"
	answer := pushtest.Refusal
	tests := []struct {
		name   string
		status int
		body   string
		header map[string]string
		want   string        // as in metrics
		after  time.Duration // at least
		paused bool          // other pushes wait too
		advice string
	}{
		{"UNREGISTERED", 404, answer(404, "NOT_FOUND", "Requested entity was not found.", "UNREGISTERED", ""), nil, "token_gone", 0, false, ""},
		{"INVALID_ARGUMENT about the token", 400, answer(400, "INVALID_ARGUMENT", text, "INVALID_ARGUMENT", ""), nil, "token_gone", 0, false, ""},
		{"INVALID_ARGUMENT about the token, with its field", 400, answer(400, "INVALID_ARGUMENT", text, "INVALID_ARGUMENT", "message.token"), nil, "token_gone", 0, false, ""},
		{"INVALID_ARGUMENT about the token, by its field alone", 400, answer(400, "INVALID_ARGUMENT", "Request contains an invalid argument.", "INVALID_ARGUMENT", "message.token"), nil, "token_gone", 0, false, ""},
		{"INVALID_ARGUMENT without a word", 400, answer(400, "INVALID_ARGUMENT", "Request contains an invalid argument.", "INVALID_ARGUMENT", ""), nil, "invalid", 0, false, ""},
		{"INVALID_ARGUMENT about the size", 400, answer(400, "INVALID_ARGUMENT", "Android message is too big", "INVALID_ARGUMENT", ""), nil, "invalid", 0, false, ""},
		{"INVALID_ARGUMENT about another field", 400, answer(400, "INVALID_ARGUMENT", text, "INVALID_ARGUMENT", "message.data[0].value"), nil, "invalid", 0, false, ""},
		{"INVALID_ARGUMENT without FcmError", 400, answer(400, "INVALID_ARGUMENT", text, "", "message.token"), nil, "invalid", 0, false, ""},
		{"SENDER_ID_MISMATCH", 403, answer(403, "PERMISSION_DENIED", "SenderId mismatch", "SENDER_ID_MISMATCH", ""), nil, "suspended", time.Hour, false, "a different Firebase project"},
		{"QUOTA_EXCEEDED", 429, answer(429, "RESOURCE_EXHAUSTED", "Quota exceeded", "QUOTA_EXCEEDED", ""), nil, "failed", time.Minute, false, ""},
		{"QUOTA_EXCEEDED with a time", 429, answer(429, "RESOURCE_EXHAUSTED", "Quota exceeded", "QUOTA_EXCEEDED", ""), map[string]string{"Retry-After": "90"}, "failed", 90 * time.Second, false, ""},
		{"429 by another part of Google", 429, "<html>", nil, "failed", time.Minute, false, ""},
		{"UNAVAILABLE", 503, answer(503, "UNAVAILABLE", "The service is currently unavailable.", "UNAVAILABLE", ""), nil, "failed", time.Second, true, ""},
		{"UNAVAILABLE with a time", 503, answer(503, "UNAVAILABLE", "", "UNAVAILABLE", ""), map[string]string{"Retry-After": "120"}, "failed", 2 * time.Minute, true, ""},
		{"UNAVAILABLE with a date", 503, answer(503, "UNAVAILABLE", "", "UNAVAILABLE", ""), map[string]string{"Retry-After": time.Now().Add(time.Hour).UTC().Format("Mon, 02 Jan 2006 15:04:05 GMT")}, "failed", 59 * time.Minute, true, ""},
		{"INTERNAL", 500, answer(500, "INTERNAL", "Internal error", "INTERNAL", ""), nil, "failed", time.Second, true, ""},
		{"502", 502, "<html>", nil, "failed", time.Second, true, ""},
		{"THIRD_PARTY_AUTH_ERROR", 401, answer(401, "UNAUTHENTICATED", "", "THIRD_PARTY_AUTH_ERROR", ""), nil, "refused", time.Second, true, "APNs or web push"},
		{"UNAUTHENTICATED", 401, answer(401, "UNAUTHENTICATED", "", "", ""), nil, "refused", time.Second, true, "service account"},
		{"PERMISSION_DENIED", 403, answer(403, "PERMISSION_DENIED", "", "", ""), nil, "refused", time.Second, true, "cloudmessaging.messages.create"},
		{"no such project", 404, answer(404, "NOT_FOUND", "", "", ""), nil, "refused", time.Second, true, "project_id"},
		{"UNSPECIFIED_ERROR", 418, answer(418, "UNKNOWN", "", "UNSPECIFIED_ERROR", ""), nil, "refused", time.Second, true, ""},
		{"a portal", 302, "<html>", nil, "refused", time.Second, true, "something between"},
		{"a portal that says 200", 200, "<html>" + phone, nil, "refused", time.Second, true, "something between"},
		{"a portal that says 200 and nothing", 200, "", nil, "refused", time.Second, true, "something between"},
		{"a portal that says 404", 404, "<html>", nil, "refused", time.Second, true, "something between"},
		{"JSON of another form", 400, `{"error":"no"}`, nil, "refused", time.Second, true, "something between"},
		{"a success that is cut", 200, `{"name":"proj`, nil, "ok", 0, false, ""},
		{"an answer that quotes", 400, answer(400, phone, phone, phone, phone), nil, "invalid", 0, false, ""},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			s := newSetup(t)
			s.google.Inject(func() pushtest.Fault { return pushtest.Fault{Status: tt.status, Body: tt.body, Header: tt.header} })
			err := s.Send(t.Context(), wake(t, push.Skald, phone, push.DeviceToken))
			if got := push.ResultOf(err); got != tt.want || push.AfterOf(err) < tt.after {
				t.Errorf("Send = %s, %v after %v; want %s after %v", got, err, push.AfterOf(err), tt.want, tt.after)
			}
			if (err != nil && strings.Contains(err.Error(), phone)) || (tt.advice != "" && !strings.Contains(fmt.Sprint(err), tt.advice)) {
				t.Errorf("Send = %v, want the advice %q and no device token", err, tt.advice)
			}
			s.google.Inject(nil)
			err = s.Send(t.Context(), wake(t, push.Agentknock, fid, push.InstallationID))
			if (err != nil) != tt.paused || (tt.paused && push.AfterOf(err) <= 0) {
				t.Errorf("Send to another phone = %v, want paused: %t", err, tt.paused)
			}
			wait := push.AfterOf(err) + time.Second
			s.offset.Add(int64(wait))
			s.googleOffset.Add(int64(wait))
			if err := s.Send(t.Context(), wake(t, push.Agentknock, fid, push.InstallationID)); err != nil {
				t.Errorf("after the pause: Send = %v, want nil", err)
			}
		})
	}
}

// This test covers unknown targets, and device tokens and installation ids that are sent as the other kind.
func TestTargets(t *testing.T) {
	s := newSetup(t)
	s.google.InstallOther("other:token")
	for _, tt := range []struct {
		token string
		a     push.Address
		want  string
	}{
		{phone, push.DeviceToken, "ok"}, {fid, push.InstallationID, "ok"},
		{fid, push.DeviceToken, "token_gone"}, // as SNS sends it
		{phone, push.InstallationID, "token_gone"}, {"gone:token", push.DeviceToken, "token_gone"}, {"unknown", push.InstallationID, "token_gone"},
		{"other:token", push.DeviceToken, "suspended"},
	} {
		if err := s.Send(t.Context(), wake(t, push.Skald, tt.token, tt.a)); push.ResultOf(err) != tt.want {
			t.Errorf("%s as %d: %v, want %s", tt.token, tt.a, err, tt.want)
		}
	}
}

func TestAccessTokens(t *testing.T) {
	s := newSetup(t)
	n := wake(t, push.Skald, phone, push.DeviceToken)
	send := func(what string) {
		t.Helper()
		if err := s.Send(t.Context(), n); err != nil {
			t.Errorf("%s: Send = %v, want nil", what, err)
		}
	}
	var all sync.WaitGroup
	for range 50 {
		all.Go(func() { send("at once") })
	}
	all.Wait()
	if s.google.Issued() != 1 {
		t.Errorf("%d access tokens for 50 pushes, want 1", s.google.Issued())
	}
	for range 6 * 60 {
		send("every minute")
		s.offset.Add(int64(time.Minute))
		s.googleOffset.Add(int64(time.Minute))
	}
	if n := s.google.Issued(); n < 6 || n > 8 {
		t.Errorf("%d access tokens in six hours, want 6 to 8", n)
	}
	s.google.Revoke()
	send("after all access tokens were revoked")
	issued := s.google.Issued()
	s.google.Life = 0 // new access tokens expire immediately
	s.google.Revoke()
	if err := s.Send(t.Context(), n); err == nil || s.google.Issued() != issued+1 {
		t.Errorf("with a token server that is broken: %v, %d access tokens, want an error and 1", err, s.google.Issued()-issued)
	}
	s.google.Life = time.Hour
	s.offset.Add(int64(4 * time.Minute)) // the clock of the relay is ahead
	send("with a clock that is ahead")
	s.offset.Add(-int64(3 * time.Hour))
	if err := s.Send(t.Context(), n); push.ResultOf(err) != "refused" || !strings.Contains(err.Error(), "clock") {
		t.Errorf("with a clock that is 3 hours behind: Send = %v, want a refusal that mentions the clock", err)
	}
}

func TestConnectionsThatEnd(t *testing.T) {
	for _, f := range []pushtest.Fault{{Reset: true}, {Reset: true, After: true}, {Cut: true}, {Cut: true, After: true}} {
		s := newSetup(t)
		s.google.Inject(func() pushtest.Fault { return f })
		err := s.Send(t.Context(), wake(t, push.Skald, phone, push.DeviceToken))
		if push.ResultOf(err) != "failed" || strings.Contains(err.Error(), phone) {
			t.Errorf("%+v: Send = %v, want failed, without the device token", f, err)
		}
		s.google.Inject(nil)
		s.offset.Add(int64(push.AfterOf(err) + time.Millisecond))
		if err := s.Send(t.Context(), wake(t, push.Skald, phone, push.DeviceToken)); err != nil {
			t.Errorf("after %+v: Send = %v, want nil", f, err)
		}
	}
}

func TestCheck(t *testing.T) {
	s := newSetup(t)
	if err := s.Check(t.Context()); err != nil {
		t.Error(err)
	}
	if sent := s.google.Sent(); len(sent) != 1 || !bytes.Contains(sent[0].Body, []byte(`"validate_only":true`)) {
		t.Errorf("the check has sent %+v, want one request with validate_only", sent)
	}
	s.google.Inject(func() pushtest.Fault { return pushtest.Fault{Status: 403} })
	if err := s.Check(t.Context()); push.ResultOf(err) != "refused" {
		t.Errorf("with an account that may not send: Check = %v, want refused", err)
	}
}

func TestReadAccount(t *testing.T) {
	s := newSetup(t)
	good := s.google.Account()
	for _, text := range []string{
		"", "{}", `{"type":"authorized_user"}`, strings.Replace(good, "example-project\"", "\"", 1), strings.Replace(good, "BEGIN", "BEGUN", 1), good[:len(good)/2],
		strings.Replace(good, "https://127", "http://127", 3), strings.Replace(good, "MII", "MXI", 1),
	} {
		if _, err := fcm.ReadAccount(text); err == nil || strings.Contains(err.Error(), "MII") {
			t.Errorf("%.60s: ReadAccount = %v, want an error that does not quote the key", text, err)
		}
	}
	for form, data := range textfiletest.Forms(good + "\n") {
		if _, err := fcm.ReadAccount(string(data)); err != nil {
			t.Errorf("%s: ReadAccount = %v, want nil", form, err)
		}
	}
	a, err := fcm.ReadAccount(good)
	if err != nil {
		t.Fatal(err)
	}
	if printed := fmt.Sprintf("%v %+v %#v %s", a, a, a, a); strings.Contains(printed, "PRIVATE") || strings.Contains(printed, "iam.gserviceaccount") || len(printed) > 300 {
		t.Errorf("the account prints as %s, want a short text without credentials", printed)
	}
	if !errors.Is(push.ByPlatform(nil).Send(t.Context(), push.Notification{}), push.ErrNotConfigured) {
		t.Error("Send without a provider did not return ErrNotConfigured")
	}
}

// The test runs on fake time, so a push times out only if it is stuck, and not because the machine is busy.
func TestABurstAboveTheStreamsOfAConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.Listen()
		s := newSetupOn(t, network, network.Dial)
		s.google.Forget()
		s.google.Inject(func() pushtest.Fault { return pushtest.Fault{Delay: 20 * time.Millisecond} })
		n := wake(t, push.Skald, phone, push.DeviceToken)
		errs := make([]error, 5000)
		var all sync.WaitGroup
		for i := range errs {
			all.Go(func() { errs[i] = s.Send(t.Context(), n) })
		}
		all.Wait()
		if failed := slices.DeleteFunc(errs, func(err error) bool { return err == nil }); len(failed) > 0 {
			t.Errorf("%d pushes failed, want 0; one of them: %v", len(failed), failed[0])
		}
		if got := s.google.Conns(); got > 8 {
			t.Errorf("the pushes took %d connections, want at most 8", got)
		}
	})
}

func TestWakesOfAgentknockAreNotThrottled(t *testing.T) {
	s := newSetup(t)
	for i := range 25 {
		if err := s.Send(t.Context(), wake(t, push.Agentknock, fid, push.InstallationID)); err != nil {
			t.Fatalf("wake %d: Send = %v, want nil", i+1, err)
		}
	}
}
