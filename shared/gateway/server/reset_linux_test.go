package server

import (
	"context"
	"crypto/tls"
	"net"
	"testing"

	"blindpost/internal/test/contract/gatewaytest"
	"blindpost/shared/gateway"
)

// Linux keeps what a socket has received readable after a reset.
func TestFailedWriteKeepsThePeersLastMessages(t *testing.T) {
	serverTLS, clientTLS := testCert()
	started := make(chan struct{})
	slow, finish := context.WithCancel(t.Context())
	defer finish()
	rec := gatewaytest.NewRecorder()
	rec.OnFrame = func(_ context.Context, e gateway.FrameEvent) (gateway.FrameResult, error) {
		if string(e.Data) == "slow" {
			close(started)
			<-slow.Done()
		}
		return gateway.FrameResult{}, nil
	}
	s := newServer(t, rec, func(o *Options) { o.TLS = serverTLS })
	nc, err := net.Dial("tcp", serve(t, s).String())
	if err != nil {
		t.Fatal(err)
	}
	p := upgraded(t, tls.Client(nc, clientTLS))
	c := s.conns.get(rec.WaitConnects(t, 1)[0])
	p.send(text("slow"))
	<-started
	p.send(text("last"), clientClose(gateway.CloseNormal, ""))
	_ = nc.Close()
	awaitState(t, "reset", func() bool {
		_, _ = s.Post(t.Context(), c.id, gateway.Message{Data: []byte("unread")})
		c.mu.Lock()
		defer c.mu.Unlock()
		return c.cause.set
	})
	finish()

	if e := rec.WaitDisconnect(t, c.id); e.Code != gateway.CloseAbnormal {
		t.Errorf("the disconnect has code %d, want 1006, because a normal close confirms posts", e.Code)
	}
	if frames := rec.WaitFrames(t, c.id, 1); len(frames) != 2 {
		t.Errorf("the handler got %d frames, want both", len(frames))
	}
}
