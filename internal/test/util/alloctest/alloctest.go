// Package alloctest lets tests bound memory by the bytes that are allocated, which do not depend on the garbage
// collector or on load. The count is that of the whole process, so such a test must not be parallel.
package alloctest

import "runtime"

// Test is what AtMost needs of a testing.TB.
type Test interface {
	Helper()
	Errorf(format string, args ...any)
}

// AtMost fails the test if f allocates more than limit bytes.
func AtMost(t Test, limit int, f func()) {
	t.Helper()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	if got := after.TotalAlloc - before.TotalAlloc; got > uint64(limit) {
		t.Errorf("allocated %d bytes, want at most %d", got, limit)
	}
}
