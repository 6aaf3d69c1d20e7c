//go:build unix

package statefile

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantError(t *testing.T, err error, words ...string) {
	t.Helper()
	for _, w := range words {
		if err == nil || !strings.Contains(err.Error(), w) {
			t.Errorf("got %v, want an error with %q", err, w)
		}
	}
}

// newPlace has settings, and a state that nothing reads.
func newPlace(t *testing.T) Place {
	p, err := Find(filepath.Join(t.TempDir(), "ask.json"))
	check(t, errors.Join(err, os.WriteFile(p.state, nil, 0o600), os.WriteFile(p.ConfigFile(), []byte(`{"relay":"wss://relay.invalid"}`), 0o600)))
	return p
}

func TestWhatAnotherUserOwnsIsRefused(t *testing.T) {
	p := newPlace(t)
	me := os.Geteuid()
	other := os.Geteuid() + 12345
	check(t, p.Prepare())
	check(t, checkPrivate(p.RunDir(), me))
	wantError(t, checkPrivate(p.RunDir(), other), p.RunDir()+" belongs to")
	if me != 0 {
		wantError(t, p.checkOwners(0), "sudo -u") // root is no exception
	}
	wantError(t, p.checkOwners(other), p.state+" belongs to", "sudo -u")

	check(t, os.Chmod(p.ConfigFile(), 0o644))
	check(t, p.checkOwners(me))
	check(t, os.Chmod(p.ConfigFile(), 0o646))
	_, err := p.Settings()
	wantError(t, err, p.ConfigFile(), "chmod 600")

	check(t, os.Remove(p.state))
	if me == 0 { // settings of root's are trusted
		check(t, os.Chown(p.ConfigFile(), 1, -1))
	}
	wantError(t, p.checkOwners(other), p.ConfigFile()+" belongs to")
}
