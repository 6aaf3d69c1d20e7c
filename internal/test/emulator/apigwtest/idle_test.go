package apigwtest

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coder/websocket"
)

func TestIdleTimeoutCountsFromTheLastPing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		admit := func(context.Context, []byte) ([]byte, error) { return []byte(`{"statusCode":200}`), nil }
		e := Start(t, Config{Connect: admit, InMemory: true, IdleTimeout: 10 * time.Minute})
		ws, _, err := websocket.Dial(t.Context(), e.URL()+"/"+Stage, &websocket.DialOptions{HTTPClient: e.Client()})
		if err != nil {
			t.Fatal(err)
		}
		defer ws.CloseNow()
		begin := time.Now()
		time.AfterFunc(9*time.Minute, func() { _ = ws.Ping(t.Context()) })
		_, _, err = ws.Read(t.Context())
		if took := time.Since(begin); websocket.CloseStatus(err) != websocket.StatusGoingAway || took != 19*time.Minute {
			t.Errorf("Read() = %v after %v, want status 1001 after 19m", err, took)
		}
	})
}
