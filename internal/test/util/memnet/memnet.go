// Package memnet is a network in memory for a testing/synctest bubble. Its connections buffer as TCP does.
package memnet

import (
	"context"
	"net"
	"sync"
)

// Listener accepts the connections that its Dial makes.
type Listener struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

var _ net.Listener = (*Listener)(nil)

var listenAddr = &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 443}

// Listen makes a listener.
func Listen() *Listener { return &Listener{conns: make(chan net.Conn), closed: make(chan struct{})} }

// Accept implements net.Listener.
func (l *Listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (l *Listener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

// Addr implements net.Listener.
func (l *Listener) Addr() net.Addr { return listenAddr }

type fromKey struct{}

// From returns a context that makes an in-memory connection, when dialled with it, come from address.
func From(ctx context.Context, address net.IP) context.Context {
	return context.WithValue(ctx, fromKey{}, address)
}

// Dial connects to the listener, whatever the address.
func (l *Listener) Dial(ctx context.Context, _, _ string) (net.Conn, error) {
	from, ok := ctx.Value(fromKey{}).(net.IP)
	if !ok {
		from = net.IPv4(192, 0, 2, 1)
	}
	near, far := socketPair(from)
	select {
	case l.conns <- far:
		return near, nil
	case <-l.closed:
		return nil, net.ErrClosed
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
