package invoke_test

import (
	"context"
	"testing"
	"time"

	"github.com/coder/websocket"

	"blindpost/internal/test/contract/gatewaytest"
	"blindpost/shared/gateway"
	"blindpost/shared/gateway/remote/invoke"
)

// A peer stops reading from a real socket. The front must learn from the connect function that it may be on a slow link.
func TestFunctionAsksForTheTimeoutOfASlowLink(t *testing.T) {
	const timeout = 100 * time.Millisecond
	rec := gatewaytest.NewRecorder()
	rec.OnConnect = func(context.Context, gateway.ConnectEvent) (gateway.ConnectResult, error) {
		return gateway.ConnectResult{SlowLink: true}, nil
	}
	r := open(t, rec, false, func(o *invoke.Options) { o.Server.WriteTimeout = timeout })
	ws, _, err := websocket.Dial(t.Context(), r.url, &websocket.DialOptions{HTTPHeader: header()})
	if err != nil {
		t.Fatal(err)
	}
	defer ws.CloseNow()
	id := rec.WaitConnects(t, 1)[0]
	began := time.Now()
	for range 30 {
		if _, err := r.actions.Post(t.Context(), id, gateway.Message{Data: make([]byte, 90_000)}); err != nil {
			break // the front has given up already
		}
	}
	e := rec.WaitDisconnect(t, id)
	if took := time.Since(began); took < 9*timeout || e.Code != gateway.CloseSlowReader {
		t.Errorf("Disconnect has code %d after %v, want CloseSlowReader after %v or more", e.Code, took, 9*timeout)
	}
}
