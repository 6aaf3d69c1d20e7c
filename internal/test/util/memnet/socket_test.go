package memnet

import (
	"net"
	"testing"

	"golang.org/x/net/nettest"
)

func TestSocketIsAConn(t *testing.T) {
	nettest.TestConn(t, func() (a, b net.Conn, stop func(), _ error) {
		a, b = socketPair(net.IPv4(192, 0, 2, 1))
		return a, b, func() { a.Close(); b.Close() }, nil
	})
}
