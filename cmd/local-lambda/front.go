package main

import (
	"fmt"
	"io"
	"net"
	"sync/atomic"

	"blindpost/internal/test/emulator/inprocess"
	"blindpost/internal/util/trylisten"
	"blindpost/shared/dialect/skald"
)

// defaultFrontPort is not next to defaultPort, which is where a user would put a second copy.
const defaultFrontPort = "21854"

// binaryFront is the loopback port of the real binary front. It has the host and the certificate of API Gateway's.
type binaryFront struct {
	stack   *inprocess.Stack
	gateway *endpoint
	stderr  io.Writer

	port atomic.Pointer[string]
	stop func() // nil unless it is open
}

// newBinaryFront gives the default port only to the copy that has API Gateway's, so that the two never lead to different relays.
func newBinaryFront(stack *inprocess.Stack, gateway *endpoint, stderr io.Writer) *binaryFront {
	port := "0"
	if portOf(gateway.listener) == defaultPort {
		port = defaultFrontPort
	}
	f := &binaryFront{stack: stack, gateway: gateway, stderr: stderr}
	f.port.Store(&port)
	return f
}

// url is the address for Skald. The other protocols have their own paths.
func (f *binaryFront) url() string { return f.gateway.webSocketOrigin(*f.port.Load()) + skald.Path }

// open serves at the front's port, or at a free one if that is taken.
func (f *binaryFront) open() error {
	host, _, _ := net.SplitHostPort(f.gateway.listener.Addr().String()) // a TCP address always has both parts
	l, err := trylisten.Listen(net.JoinHostPort(host, *f.port.Load()))
	if taken := err; taken != nil {
		l, err = trylisten.Listen(net.JoinHostPort(host, "0"))
		if err != nil {
			return fmt.Errorf("failed to listen for the binary front: %w", err)
		}
		fmt.Fprintf(f.stderr, "Using port %s for the binary front: %v\n", portOf(l), taken)
	}
	f.port.Store(new(portOf(l)))
	var clients net.Listener = l
	if f.gateway.tls != nil {
		clients = l.Listener // the front would serve a trial's listener without TLS
	}
	f.stop, err = f.stack.StartFront(clients, f.gateway.tls)
	if err != nil {
		_ = l.Close()
	}
	return err
}

// close refuses new connections, and breaks the open ones.
func (f *binaryFront) close() {
	if f.stop != nil {
		f.stop()
		f.stop = nil
	}
}
