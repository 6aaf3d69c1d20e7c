//go:build unix

package daemon

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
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
	check(t, errors.Join(err, os.WriteFile(p.state, nil, 0o600), os.WriteFile(p.configFile(), []byte(`{"relay":"wss://relay.invalid"}`), 0o600)))
	return p
}

func TestWhatAnotherUserOwnsIsRefused(t *testing.T) {
	p := newPlace(t)
	me := os.Geteuid()
	other := os.Geteuid() + 12345
	check(t, p.prepare())
	check(t, checkPrivate(p.runDir(), me))
	wantError(t, checkPrivate(p.runDir(), other), p.runDir()+" belongs to")
	wantError(t, p.checkOwners(other), p.state+" belongs to", "sudo -u")

	check(t, os.Chmod(p.configFile(), 0o644))
	check(t, p.checkOwners(me))
	check(t, os.Chmod(p.configFile(), 0o646))
	_, err := p.Settings()
	wantError(t, err, p.configFile(), "chmod 600")

	check(t, os.Remove(p.state))
	if me == 0 { // settings of root's are trusted
		check(t, os.Chown(p.configFile(), 1, -1))
	}
	wantError(t, p.checkOwners(other), p.configFile()+" belongs to")
}

// Whoever owns the directory can listen there, and say yes to everything.
func TestACallerDoesNotTrustAnotherUsersSocket(t *testing.T) {
	p := newPlace(t)
	calls := serveLines(t, p, func(wireCall) []wireReply { return []wireReply{{Protocol: protocolVersion}, yes} })
	want := "mode 0700"
	if os.Geteuid() == 0 { // only root can give a directory away
		want = "belongs to"
		check(t, os.Chown(p.runDir(), 12345, -1))
	} else {
		check(t, os.Chmod(p.runDir(), 0o777))
	}
	_, err := clientOf(p, nil).do(t.Context(), &askCall{callHeader: within(time.Minute)})
	wantError(t, err, want)
	if len(calls) > 0 {
		t.Error("the call was made, want no call through a socket that another user could control")
	}
}

func TestRootLeavesNothingBesideAUsersState(t *testing.T) {
	p := newPlace(t)
	if os.Geteuid() != 0 {
		wantError(t, p.checkOwners(0), "sudo -u")
		return
	}
	check(t, os.Chown(p.state, 12345, -1))
	for _, op := range []operation{opNotify, opPair} {
		_, err := clientOf(p, nil).do(t.Context(), newCall(op))
		wantError(t, err, "sudo -u #12345")
	}
	if _, err := os.Lstat(p.runDir()); err == nil {
		t.Error("root has made the directory of the background process")
	}
}

func TestErrorsNameTheirUsualCause(t *testing.T) {
	p := newPlace(t)
	for _, errno := range []error{syscall.EROFS, syscall.EPERM} {
		wantError(t, p.explainDenied(&fs.PathError{Op: "open", Path: "start.lock", Err: errno}), "start.lock", "sandbox", "blindpost mcp")
	}
	dir := t.TempDir()
	p, err := Find(filepath.Join(dir, "blindpost", "ask.json"))
	check(t, err)
	_, err = clientOf(p, []string{"XDG_CONFIG_HOME=" + dir, "SUDO_USER=ada"}).do(t.Context(), &notifyCall{})
	wantError(t, err, p.state, "sudo -u ada")
}
