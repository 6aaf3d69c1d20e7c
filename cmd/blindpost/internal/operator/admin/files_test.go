package admin

import (
	"bytes"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"blindpost/shared/relay/admin/socket"
	"blindpost/shared/standalone"
)

// checkRestoreEdgeCases checks restoring over a symbolic link, after a killed restore, and from a changed backup.
func checkRestoreEdgeCases(t *testing.T, backup string) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	restore := func(folder string) error {
		return adminRestore(t.Context(), adminCall{Stdout: io.Discard, Stderr: io.Discard, file: backup, folder: folder})
	}

	// Root restores into a folder whose owner has left a link there.
	folder := t.TempDir()
	victim := filepath.Join(t.TempDir(), "victim")
	must(os.WriteFile(victim, []byte("precious"), 0o600))
	must(os.Symlink(victim, filepath.Join(folder, standalone.DatabaseFile+".part")))
	must(restore(folder))
	if got, _ := os.ReadFile(victim); string(got) != "precious" {
		t.Error("a restore has written through a link")
	}

	// A restore was killed.
	folder = t.TempDir()
	must(os.WriteFile(filepath.Join(folder, standalone.DatabaseFile+".part"), []byte("half"), 0o600))
	if n, err := standalone.Open(standalone.Config{DataDir: folder, Limits: standalone.DefaultLimits()}); err == nil {
		t.Error("Open beside an unfinished restore succeeded, want an error")
		must(n.Shutdown(t.Context(), 0))
	} else {
		must(restore(folder))
	}

	// The backup has changed in a way that its pages do not show.
	whole, err := os.ReadFile(backup)
	must(err)
	must(os.WriteFile(backup, append(whole, bytes.Repeat([]byte{0}, 4096)...), 0o600))
	if err := restore(t.TempDir()); err == nil || !strings.Contains(err.Error(), "SHA-256") {
		t.Errorf("restoring a changed backup = %v, want a checksum error", err)
	}
}

func TestAFailedRestoreLeavesNothing(t *testing.T) {
	backup, folder := filepath.Join(t.TempDir(), "backup"), filepath.Join(t.TempDir(), "data")
	startRelay(t, nil).want(0, "verified", "backup", backup)
	whole, err := os.ReadFile(backup)
	must(t, err)
	sum, err := socket.ReadSum(backup)
	must(t, err)
	fails := func(text string) {
		t.Helper()
		if said := wantAdmin(t, 1, text, "restore", backup, "--data-dir", folder); strings.Contains(said, "empty database") {
			t.Errorf("restore said %q, want no advice to begin with an empty database", said)
		}
		if _, err := os.Lstat(folder); err == nil {
			t.Errorf("%s: the failed restore left its data folder behind", text)
		}
	}
	must(t, os.WriteFile(backup+".sha256", nil, 0o600))
	fails("holds no SHA-256")
	must(t, os.Remove(backup+".sha256"))
	holes := bytes.Clone(whole)
	clear(holes[2*os.Getpagesize():])
	for _, damaged := range [][]byte{nil, whole[:len(whole)/2], holes} {
		must(t, os.WriteFile(backup, damaged, 0o600))
		fails(backup + " cannot be used")
	}

	must(t, os.WriteFile(backup, whole, 0o600))
	must(t, os.WriteFile(backup+".sha256", []byte("\ufeffSHA256 (backup) = "+strings.ToUpper(sum)+"\r\n"), 0o600))
	if said := wantAdmin(t, 0, "verified", "restore", backup, "--data-dir", folder); strings.Contains(said, "no checksum") {
		t.Errorf("the checksum was not read: %s", said)
	}
}

func TestRestoreLooksBeforeItCopies(t *testing.T) {
	junk := &io.LimitedReader{R: rand.NewChaCha8([32]byte{}), N: 200 << 20}
	err := adminCall{folder: filepath.Join(t.TempDir(), "data")}.restore(junk, "junk", "")
	if read := 200<<20 - junk.N; err == nil || !strings.Contains(err.Error(), "not a Blindpost database") || read > 1<<20 {
		t.Errorf("restore of 200 MiB of junk = %v after %d bytes, want the cause within 1 MiB", err, read)
	}
}
