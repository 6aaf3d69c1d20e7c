package apigw_test

import (
	"errors"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/coder/websocket"

	"blindpost/internal/test/contract/gatewaytest"
	"blindpost/shared/gateway"
)

// HTTP errors from API Gateway's @connections API pass through the real AWS client here. Permanent
// ones must map to the right errors of package gateway, and 429 and 5xx must be retried.
func TestErrorsOverTheWire(t *testing.T) {
	rec := gatewaytest.NewRecorder()
	r := newRig(t, rec, true)
	ws, _, err := websocket.Dial(t.Context(), r.emulator.URL()+"/v1/ws", &websocket.DialOptions{
		HTTPClient: r.emulator.Client(), Subprotocols: []string{"one", "two"},
	})
	if err != nil {
		t.Fatal(err)
	}
	if ws.Subprotocol() != "one" {
		t.Errorf("subprotocol is %q; want one", ws.Subprotocol())
	}
	c := rec.WaitConnects(t, 1)[0]
	if ip := rec.Events()[0].Connect.RemoteIP; ip.String() != "127.0.0.1" {
		t.Errorf("client's address is %v; want 127.0.0.1", ip)
	}
	for status, want := range map[int]error{
		http.StatusGone:                  gateway.ErrGone,
		http.StatusRequestEntityTooLarge: gateway.ErrTooLarge,
		http.StatusBadRequest:            gateway.ErrGone,
		http.StatusForbidden:             nil,
	} {
		r.emulator.Fail(func(string) int { return status })
		for action, method := range map[string]string{"post": "POST", "close": "DELETE", "stat": "GET"} {
			err := actOn(t, r, c, action)
			named := err != nil && strings.Contains(err.Error(), "execute-api:ManageConnections on the stage's "+method)
			if named != (status == http.StatusForbidden) {
				t.Errorf("%d: %s: %v; want the permission named exactly for a 403", status, action, err)
			}
			if want != nil && !errors.Is(err, want) {
				t.Errorf("%d: %s: %v; want %v", status, action, err, want)
			}
			if want == nil && (err == nil || errors.Is(err, gateway.ErrGone)) {
				t.Errorf("%d: %s: %v; want an error other than ErrGone", status, action, err)
			}
		}
	}
	var calls atomic.Int64
	for _, status := range []int{http.StatusTooManyRequests, http.StatusInternalServerError, http.StatusServiceUnavailable} {
		calls.Store(0)
		r.emulator.Fail(func(string) int {
			if calls.Add(1) > 2 {
				return 0
			}
			return status
		})
		if err := actOn(t, r, c, "post"); err != nil || calls.Load() != 3 {
			t.Errorf("Post: %d: %v after %d calls; want success after 3", status, err, calls.Load())
		}
	}
	r.emulator.Fail(nil)
	for range 3 {
		if _, data, err := ws.Read(t.Context()); err != nil || string(data) != "eA==" {
			t.Fatalf("Read: got %q, %v; want eA==", data, err)
		}
	}
	if err := actOn(t, r, "not/anID@"+gateway.Conn(r.emulator.Callback()), "stat"); !errors.Is(err, gateway.ErrGone) {
		t.Errorf("Stat: id that cannot be one: %v; want ErrGone", err)
	}
}

func actOn(t *testing.T, r *rig, c gateway.Conn, action string) (err error) {
	switch action {
	case "post":
		_, err = r.front.Post(t.Context(), c, gateway.Message{Data: []byte("x")})
	case "close":
		err = r.front.Close(t.Context(), c, gateway.CloseNormal, "")
	case "stat":
		_, err = r.front.Stat(t.Context(), c)
	}
	return err
}
