package rig

import (
	"os"
	"testing"
)

// DataDir makes a data folder that is deleted with the test: in memory where the machine has room
// for it, because a test that simulates thirty days writes thousands of times, and a disk takes
// milliseconds for each. Packages chaos and bench cover real disks.
func DataDir(t testing.TB) string {
	t.Helper()
	parent := memoryFolder()
	if parent == "" {
		return t.TempDir()
	}
	dir, err := os.MkdirTemp(parent, "blindpost-")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Errorf("failed to delete the data folder: %v", err)
		}
	})
	return dir
}
