package suite

import (
	"testing"
	"time"
)

// Eventually polls happened, and fails the test after patience. It is for effects that no frame announces.
func Eventually(t *testing.T, patience time.Duration, what string, happened func() bool) {
	t.Helper()
	for deadline := time.Now().Add(patience); !happened(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting for %s", what)
		}
	}
}
