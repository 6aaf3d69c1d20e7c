// This file joins package statefile in the build of packaging/test-wine. Wine has no Unix sockets, so a TCP socket on
// loopback takes their place, and its address is the content of the socket's file.

package statefile

import (
	"net"
	"os"
	"unsafe"
)

// In package net, the first field of each connection and listener is the pointer to its descriptor.
func withDescriptorOf[To, From any](from *From) *To {
	to := new(To)
	*(*unsafe.Pointer)(unsafe.Pointer(to)) = *(*unsafe.Pointer)(unsafe.Pointer(from))
	return to
}

func listenOnLoopback(_ string, at *net.UnixAddr) (*net.UnixListener, error) {
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return nil, err
	}
	return withDescriptorOf[net.UnixListener](l), os.WriteFile(at.Name, []byte(l.Addr().String()), 0o600)
}

func dialOnLoopback(_ string, _, at *net.UnixAddr) (*net.UnixConn, error) {
	address, err := os.ReadFile(at.Name)
	if err != nil {
		return nil, err
	}
	conn, err := net.Dial("tcp", string(address))
	if err != nil {
		return nil, err
	}
	return withDescriptorOf[net.UnixConn](conn.(*net.TCPConn)), nil
}
