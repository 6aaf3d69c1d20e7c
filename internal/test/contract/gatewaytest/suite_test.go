package gatewaytest

import (
	"context"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coder/websocket"

	"blindpost/internal/test/util/memnet"
	"blindpost/shared/gateway"
)

// slowFront has one connection, and takes a second for each post and each frame, as on a very busy machine.
type slowFront struct {
	gateway.Front
	handler gateway.Handler
	ws      *websocket.Conn
	open    chan struct{} // closed once ws is set
}

func (f *slowFront) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	const id = "the only one"
	_, err := f.handler.Connect(r.Context(), gateway.ConnectEvent{Conn: id})
	if err != nil {
		return
	}
	if f.ws, err = websocket.Accept(w, r, nil); err != nil {
		return
	}
	close(f.open)
	for {
		kind, data, err := f.ws.Read(context.Background())
		if err != nil {
			_ = f.ws.CloseNow()
			return
		}
		time.Sleep(time.Second)
		_, _ = f.handler.Frame(r.Context(), gateway.FrameEvent{Conn: id, Data: data, Text: kind == websocket.MessageText})
	}
}

func (f *slowFront) Post(ctx context.Context, _ gateway.Conn, m gateway.Message) (gateway.Outcome, error) {
	<-f.open
	time.Sleep(time.Second)
	return gateway.Sent, f.ws.Write(ctx, websocket.MessageBinary, m.Data)
}

func openSlowFront(t *testing.T, h gateway.Handler) Harness {
	front := &slowFront{handler: h, open: make(chan struct{})}
	network := memnet.Listen()
	server := &http.Server{Handler: front, ReadHeaderTimeout: time.Minute}
	go func() { _ = server.Serve(network) }()
	t.Cleanup(func() { _ = server.Close() })
	return Harness{Front: front, URL: "ws://127.0.0.1", Client: &http.Client{Transport: &http.Transport{DialContext: network.Dial}}}
}

// The suite limits each wait, and not a whole test.
func TestASlowFrontPasses(t *testing.T) {
	for name, test := range map[string]func(*suite){"posts": testPostOrder, "frames": testFrameOrder} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				start := time.Now()
				test(newSuite(t, openSlowFront))
				if took := time.Since(start); took <= waitTimeout {
					t.Errorf("the test took %v, want more than one wait may take", took)
				}
			})
		})
	}
}
