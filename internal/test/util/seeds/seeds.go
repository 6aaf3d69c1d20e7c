// Package seeds gives randomized tests their seeds. They are the same in every run unless the
// environment says otherwise, as `make sim` does.
package seeds

import (
	"os"
	"strconv"
	"testing"
)

// First returns the first seed of a test: START, or 1.
func First(t testing.TB) uint64 {
	t.Helper()
	start := Env("START", 1)
	t.Logf("seeds from %d on, again with: START=%d go test -run '^%s$'", start, start, t.Name())
	return start
}

// Env returns the number in an environment variable, or otherwise if it holds none.
func Env(name string, otherwise uint64) uint64 {
	n, err := strconv.ParseUint(os.Getenv(name), 10, 64)
	if err != nil {
		return otherwise
	}
	return n
}
