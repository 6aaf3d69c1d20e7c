// Package port reserves loopback addresses for child processes, so that a process can listen on the
// same address after each restart.
package port

import (
	"fmt"
	"net"
)

// CheckFree returns an error that says what to do if no process can listen at address now.
func CheckFree(address string) error {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return fmt.Errorf("%s must be free, so stop the program that listens there (%w)", address, err)
	}
	return l.Close()
}

// Hold reserves a free loopback port and returns its address. Until release is called, Linux does not
// assign the port automatically, but a process can listen on it explicitly, any number of times. On
// other systems the port is only known to be free at the time of the call.
func Hold() (address string, release func(), err error) { return reserve() }

// Test is what Reserve needs of a testing.TB. The binary must not import package testing.
type Test interface {
	Helper()
	Fatalf(format string, args ...any)
	Cleanup(f func())
}

// Reserve holds an address until the test ends.
func Reserve(t Test) string {
	t.Helper()
	address, release, err := Hold()
	if err != nil {
		t.Fatalf("failed to reserve a port: %v", err)
	}
	t.Cleanup(release)
	return address
}
