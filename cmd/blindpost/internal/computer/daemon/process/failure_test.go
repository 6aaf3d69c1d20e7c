//go:build unix

package process

import (
	"net"
	"syscall"
	"testing"

	"blindpost/internal/app/inbox"
)

func TestARefusedConnectionIsARefusal(t *testing.T) {
	if !unreachable(&net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}).Refused {
		t.Error("a refused connection is no refusal, want unreachable to set Refused for ECONNREFUSED")
	}
}

func TestASilentRelayIsNamedByItsHost(t *testing.T) {
	got := withRelayAddress(new(server).failure(inbox.ErrNotConnected).Text, "wss://relay.example:8443/hidden/v1/ws?key=x")
	if want := "the relay has not answered at relay.example:8443"; got != want {
		t.Errorf("the failure says %q, want %q", got, want)
	}
}
