package inprocess

import (
	"context"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coder/websocket"

	"blindpost/internal/util/trylisten"
)

func TestFrontIsVisibleToTheHooks(t *testing.T) {
	var connected, posted atomic.Bool
	s := start(t, Options{
		BinaryFront: true,
		Env:         []string{"BLINDPOST_APP=false"},
		OnInvoke: func(i *Invocation) ([]byte, error) {
			if i.FromFront && i.Trigger == ConnectRoute {
				connected.Store(true)
			}
			return i.Run()
		},
		OnCall: func(_ context.Context, c Call, do func() error) error {
			if in, ok := c.Input.(*FrontRequest); ok && in.Method == http.MethodPost && in.Binary {
				posted.Store(true)
			}
			return do()
		},
	})
	l, err := trylisten.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	stop, err := s.StartFront(l, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer stop()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	ws, _, err := websocket.Dial(ctx, "ws://"+l.Addr().String()+"/v1/ws", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer ws.CloseNow()
	if kind, _, err := ws.Read(ctx); err != nil || kind != websocket.MessageBinary {
		t.Fatalf("Read() = %v, %v, want a challenge in a binary frame", kind, err)
	}
	if !connected.Load() || !posted.Load() {
		t.Errorf("OnInvoke saw $connect: %v, OnCall saw the post: %v, want both", connected.Load(), posted.Load())
	}
}
