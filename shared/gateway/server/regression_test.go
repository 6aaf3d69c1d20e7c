package server

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"blindpost/internal/test/contract/gatewaytest"
	"blindpost/shared/gateway"
)

// Exceeding the buffer limit before the HTTP response is written must not drop that response, or
// the client would get a close frame where it expects HTTP.
func TestSlowReaderBeforeTheAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t, gatewaytest.NewRecorder(), func(o *Options) { o.MaxBuffered = 1000 })
		if s.gate.enter(0) != entered {
			t.Fatal("gate.enter refused the connection")
		}
		c := newConn(s, "c")
		s.conns.add(c)
		c.accept(gateway.ConnectResult{}, switchingProtocols("dGhlIHNhbXBsZSBub25jZQ=="))
		var err error
		for range 20 {
			_, err = c.post(gateway.Message{Data: []byte(repeat(100))})
		}
		if err != gateway.ErrGone {
			t.Errorf("post = %v, want ErrGone", err)
		}
		client, transport := net.Pipe()
		c.start(transport, nil)
		p := &rawPeer{Conn: client, t: t}
		p.readUpgrade()
		if err := p.leave(gateway.CloseSlowReader); err != nil {
			t.Error(err)
		}
		if err := s.Shutdown(t.Context(), 0); err != nil {
			t.Error(err)
		}
	})
}

// stubbornListener blocks in Accept until it has been closed twice, so that a test can act between
// the two calls of Close.
type stubbornListener struct {
	first, second chan struct{}
	closes        atomic.Int32
}

func (l *stubbornListener) Accept() (net.Conn, error) {
	<-l.second
	return nil, net.ErrClosed
}

func (l *stubbornListener) Close() error {
	switch l.closes.Add(1) {
	case 1:
		close(l.first)
		return nil
	case 2:
		close(l.second)
	}
	return net.ErrClosed
}

func (l *stubbornListener) Addr() net.Addr { return &net.TCPAddr{} }

// Both Shutdown and the end of Serve's context close the listener. Finding it already closed must
// not make Shutdown fail.
func TestShutdownAfterTheEndOfServe(t *testing.T) {
	s := newServer(t, gatewaytest.NewRecorder())
	l := &stubbornListener{first: make(chan struct{}), second: make(chan struct{})}
	ctx, cancel := context.WithCancel(t.Context())
	served := make(chan error, 1)
	go func() { served <- s.Serve(ctx, l) }()
	cancel()
	<-l.first
	if err := s.Shutdown(t.Context(), 0); err != nil {
		t.Errorf("shutdown: %v", err)
	}
	if err := <-served; err != nil {
		t.Errorf("serve: %v", err)
	}
}
