package apigwtest

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coder/websocket"
)

// A close must reach the peer without delay. Both ends of a closing connection write a TLS alert that
// nobody reads, so on an unbuffered pipe each would block for five seconds.
func TestPeerSeesTheEndOfAConnectionAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ok := func(context.Context, []byte) ([]byte, error) { return []byte(`{"statusCode":200}`), nil }
		e := Start(t, Config{InMemory: true, MaxAge: time.Minute, Connect: ok, Disconnect: ok})
		ws, _, err := websocket.Dial(t.Context(), e.URL()+"/"+Stage, &websocket.DialOptions{HTTPClient: e.Client()})
		if err != nil {
			t.Fatal(err)
		}
		defer ws.CloseNow()
		began := time.Now()
		_, _, err = ws.Read(t.Context())
		if took := time.Since(began); websocket.CloseStatus(err) != websocket.StatusNormalClosure || took != time.Minute {
			t.Errorf("the connection ended after %v with %v, want a normal closure after a minute", took, err)
		}
	})
}
