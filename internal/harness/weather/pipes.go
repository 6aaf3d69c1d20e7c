package weather

import (
	"context"
	"net"
	"syscall"
)

// Pipes is a listener in memory. Its connections end with Power, which Pull cancels.
type Pipes struct {
	conns       chan net.Conn
	Power, open context.Context
	Pull, shut  func()
}

// NewPipes makes a listener.
func NewPipes() *Pipes {
	l := &Pipes{conns: make(chan net.Conn)}
	l.Power, l.Pull = context.WithCancel(context.Background())
	l.open, l.shut = context.WithCancel(l.Power)
	return l
}

func (l *Pipes) Dial() (net.Conn, error) {
	near, far := net.Pipe()
	context.AfterFunc(l.Power, func() { far.Close() })
	select {
	case l.conns <- pipe{far, l}:
		return near, nil
	case <-l.open.Done():
		return nil, syscall.ECONNREFUSED
	}
}

func (l *Pipes) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.open.Done():
		return nil, net.ErrClosed
	}
}

func (l *Pipes) Close() error { l.shut(); return nil }

func (l *Pipes) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 443} }

type pipe struct {
	net.Conn
	of *Pipes
}

func (p pipe) RemoteAddr() net.Addr { return p.of.Addr() }

func (p pipe) Write(b []byte) (int, error) {
	if p.of.Power.Err() != nil {
		return 0, net.ErrClosed
	}
	return p.Conn.Write(b)
}
