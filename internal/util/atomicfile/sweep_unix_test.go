//go:build unix

package atomicfile

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestAWriteRemovesWhatKilledWritersHaveLeft(t *testing.T) {
	dir := t.TempDir()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	age := func(path string, by time.Duration) string {
		check(os.Chtimes(path, time.Time{}, time.Now().Add(-by)))
		return path
	}
	file := func(name string, by time.Duration) string {
		path := filepath.Join(dir, name)
		check(os.WriteFile(path, []byte("a text"), 0o600))
		return age(path, by)
	}
	killed, err := createTemporary(dir)
	check(errors.Join(err, killed.Close()))
	frozen, err := createTemporary(dir)
	check(err)
	defer frozen.Close()
	stays := map[string]bool{
		killed.Name():                             false,
		age(frozen.Name(), 24*time.Hour):          true,
		file(".blindpost-123", 61*time.Minute):    false,
		file(".blindpost-456", 59*time.Minute):    true,
		file(".blindpost-notes", 24*time.Hour):    true,
		file(".blindpost-2026-old", 24*time.Hour): true,
	}
	if foreign := file(".blindpost-789", 24*time.Hour); os.Chown(foreign, os.Geteuid()+1, -1) == nil { // only root can
		stays[foreign] = true
	}
	check(Write(filepath.Join(dir, "another"), nil, 0o600))
	for path, want := range stays {
		if _, err := os.Lstat(path); (err == nil) != want {
			t.Errorf("%s should stay: %v, but has the error %v", filepath.Base(path), want, err)
		}
	}
}
