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

	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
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
func newPlace(t *testing.T) statefile.Place {
	p, err := statefile.Find(filepath.Join(t.TempDir(), "ask.json"))
	check(t, errors.Join(err, os.WriteFile(p.Path(), nil, 0o600), os.WriteFile(p.ConfigFile(), []byte(`{"relay":"wss://relay.invalid"}`), 0o600)))
	return p
}

// Whoever owns the directory can listen there, and say yes to everything.
func TestACallerDoesNotTrustAnotherUsersSocket(t *testing.T) {
	p := newPlace(t)
	calls := serveLines(t, p, func(ipc.Call) []ipc.Reply { return []ipc.Reply{{Protocol: ipc.Version}, yes} })
	want := "mode 0700"
	if os.Geteuid() == 0 { // only root can give a directory away
		want = "belongs to"
		check(t, os.Chown(p.RunDir(), 12345, -1))
	} else {
		check(t, os.Chmod(p.RunDir(), 0o777))
	}
	_, err := clientOf(p, nil).do(t.Context(), &ipc.AskCall{CallHeader: ipc.Within(time.Minute)})
	wantError(t, err, want)
	if len(calls) > 0 {
		t.Error("the call was made, want no call through a socket that another user could control")
	}
}

func TestRootLeavesNothingBesideAUsersState(t *testing.T) {
	p := newPlace(t)
	if os.Geteuid() != 0 {
		return // only root can give a state away, and package statefile tests the rule itself
	}
	check(t, os.Chown(p.Path(), 12345, -1))
	for _, op := range []ipc.Operation{ipc.OpNotify, ipc.OpPair} {
		_, err := clientOf(p, nil).do(t.Context(), ipc.NewCall(op))
		wantError(t, err, "sudo -u #12345")
	}
	if _, err := os.Lstat(p.RunDir()); err == nil {
		t.Error("root has made the directory of the background process")
	}
}

func TestErrorsNameTheirUsualCause(t *testing.T) {
	p := newPlace(t)
	for _, errno := range []error{syscall.EROFS, syscall.EPERM} {
		wantError(t, p.ExplainDenied(&fs.PathError{Op: "open", Path: "start.lock", Err: errno}), "start.lock", "sandbox", "blindpost mcp")
	}
	dir := t.TempDir()
	p, err := statefile.Find(filepath.Join(dir, "blindpost", "ask.json"))
	check(t, err)
	_, err = clientOf(p, []string{"XDG_CONFIG_HOME=" + dir, "SUDO_USER=ada"}).do(t.Context(), &ipc.NotifyCall{})
	wantError(t, err, p.Path(), "sudo -u ada")
}
