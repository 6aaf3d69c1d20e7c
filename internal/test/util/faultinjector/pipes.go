package faultinjector

import (
	"context"
	"net"
	"syscall"
)

// Pipes is an in-memory net.Listener for a testing/synctest bubble.
type Pipes struct {
	conns chan net.Conn

	// Alive ends when Crash is called, which closes the listener and breaks all of its connections.
	Alive context.Context
	Crash func()

	// open also ends with Close, which leaves the connections alone.
	open context.Context
	shut func()
}

// NewPipes makes a listener.
func NewPipes() *Pipes {
	l := &Pipes{conns: make(chan net.Conn)}
	l.Alive, l.Crash = context.WithCancel(context.Background())
	l.open, l.shut = context.WithCancel(l.Alive)
	return l
}

// Dial connects to the listener, and waits until it accepts or closes.
func (l *Pipes) Dial() (net.Conn, error) {
	near, far := net.Pipe()
	context.AfterFunc(l.Alive, func() { far.Close() })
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
	if p.of.Alive.Err() != nil {
		return 0, net.ErrClosed
	}
	return p.Conn.Write(b)
}
