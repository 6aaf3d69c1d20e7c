// Package port reserves loopback addresses for child processes, so that a process can listen on the
// same address after each restart.
//
// This package is test infrastructure of Blindpost, and is not meant for users.
package port

// Hold returns an address with a port that the system has chosen. Until it is released the
// system gives it to nobody else, and a process that asks for it gets it, also when it
// is started again. (Where the system cannot do that, the port is only free right now.)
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
