package socket_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"testing/iotest"

	"blindpost/shared/relay/admin"
	"blindpost/shared/relay/admin/socket"
	"blindpost/shared/standalone"
	"blindpost/shared/table/bolt"
)

// relay starts a relay that serves the admin socket, and returns its data folder.
func relay(t *testing.T) (folder string, log *bytes.Buffer) {
	t.Helper()
	// A short name: that of a socket may have only some hundred bytes.
	folder, err := os.MkdirTemp("", "bp")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(folder) })
	log = new(bytes.Buffer)
	n, err := standalone.Open(standalone.Config{DataDir: folder, Limits: standalone.DefaultLimits()})
	if err != nil {
		t.Fatal(err)
	}
	stop, err := socket.Serve(folder, n.Admin(nil), slog.New(slog.NewTextHandler(log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		stop()
		if err := n.Shutdown(context.Background(), 0); err != nil {
			t.Error(err)
		}
		if left, err := filepath.Glob(filepath.Join(folder, "*")); err != nil || len(left) != 1 {
			t.Errorf("left in the data folder: %v, %v; want only the database", left, err)
		}
		if hidden, err := filepath.Glob(filepath.Join(folder, ".*")); err != nil || len(hidden) > 0 {
			t.Errorf("left in the data folder: %v, %v; want no hidden file", hidden, err)
		}
	})
	return folder, log
}

func TestSocketIsItsOwnersOnly(t *testing.T) {
	folder, _ := relay(t)
	info, err := os.Stat(filepath.Join(folder, socket.Name))
	if err != nil || info.Mode().Type() != os.ModeSocket || (runtime.GOOS != "windows" && info.Mode().Perm() != 0o600) {
		t.Errorf("Stat: %v, %v; want a socket with mode 0600", info.Mode(), err)
	}
	// A socket file that a killed relay has left behind does not prevent a start.
	n, err := standalone.Open(standalone.Config{DataDir: filepath.Join(folder, "x"), Limits: standalone.DefaultLimits()})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = n.Shutdown(context.Background(), 0); _ = os.RemoveAll(filepath.Join(folder, "x")) }()
	if err := os.WriteFile(filepath.Join(folder, "x", socket.Name), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	c := socket.NewClient(filepath.Join(folder, "x"))
	var o admin.Overview
	if err := c.Do(t.Context(), "overview", admin.Request{}, &o); err == nil {
		t.Error("Do(overview) succeeded on a regular file; want an error")
	}
	stop, err := socket.Serve(filepath.Join(folder, "x"), n.Admin(nil), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer stop()
	if err := c.Do(t.Context(), "overview", admin.Request{}, &o); err != nil || len(o.Protocols) != 2 || o.Database == nil {
		t.Errorf("overview: %+v, %v; want two protocols and a database", o, err)
	}
}

func TestSentences(t *testing.T) {
	folder, log := relay(t)
	c := socket.NewClient(folder)
	ask := func(c *socket.Client, name string, r admin.Request, say string) {
		t.Helper()
		if err := c.Do(t.Context(), name, r, &admin.Done{}); err == nil || !strings.Contains(err.Error(), say) {
			t.Errorf("%s: %v; want %q", name, err, say)
		}
	}
	ask(c, "show", admin.Request{ID: "ab"}, "unknown id")
	ask(c, "forget", admin.Request{}, "unknown id")
	ask(c, "revoke", admin.Request{ID: "ab"}, "revoke needs a peer")
	ask(c, "dance", admin.Request{}, "may be a different version")
	ask(socket.NewClient(filepath.Join(folder, "not")), "overview", admin.Request{}, "no relay is running with the data folder")
	if strings.Contains(log.String(), "ERROR") {
		t.Errorf("what the operator can mend is logged as an error: %s", log)
	}
}

// A backup is whole or not there, and overwrites nothing.
func TestBackupIsWholeOrNotThere(t *testing.T) {
	folder, _ := relay(t)
	c := socket.NewClient(folder)
	to := t.TempDir()
	verify := func(path string) error { _, err := bolt.Verify(path); return err }
	path := filepath.Join(to, "backup")
	n, err := c.Backup(t.Context(), path, verify)
	info, failed := os.Stat(path)
	if err != nil || failed != nil || info.Size() != n || info.Mode().Perm() != 0o600 {
		t.Fatalf("Backup = %d, %v (Stat: %v); want a file of that size with mode 0600", n, err, failed)
	}
	if _, err := c.Backup(t.Context(), path, verify); err == nil || !strings.Contains(err.Error(), "already exists") {
		t.Errorf("an old backup is overwritten: %v", err)
	}
	bad := errors.New("it is damaged")
	for name, try := range map[string]func(path string) error{
		"damaged": func(path string) error {
			_, err := c.Backup(t.Context(), path, func(string) error { return bad })
			return err
		},
		"cut": func(path string) error {
			_, err := socket.Place(path, io.MultiReader(strings.NewReader("half"), iotest.ErrReader(io.ErrUnexpectedEOF)), "", verify)
			return err
		},
		"changed": func(path string) error {
			_, err := socket.Place(path, strings.NewReader("other"), strings.Repeat("0", 64), verify)
			return err
		},
		"nowhere": func(path string) error { _, err := c.Backup(t.Context(), filepath.Join(path, "x"), verify); return err },
	} {
		if err := try(filepath.Join(to, name)); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
	if left, err := filepath.Glob(filepath.Join(to, "*")); err != nil || len(left) != 2 { // with its checksum
		t.Errorf("left: %v, %v; want only the backup and its checksum", left, err)
	}
}
