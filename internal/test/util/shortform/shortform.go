// Package shortform decides what `make test` leaves to `make test-slow`, which runs every package without -short.
//
// `make race` and `make mutants` pass -short for fewer rounds, but need the long tests too. They set LONG_TESTS=1.
package shortform

import (
	"os"
	"testing"
)

// Enabled reports whether long tests are left out.
func Enabled() bool { return testing.Short() && os.Getenv("LONG_TESTS") != "1" }

// Skip marks a test that takes seconds of processor time, and skips it if such tests are left out.
func Skip(t testing.TB) {
	t.Helper()
	if Enabled() {
		t.Skip("too long for -short")
	}
}

// Seeds returns how many of its n seeds a simulation runs.
func Seeds(n uint64) uint64 {
	if Enabled() {
		return (n + 4) / 5
	}
	return n
}
