package bolt

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.etcd.io/bbolt"
)

// fileOfFormat creates a file that is labelled with format version n. Real old files are in internal/test/upgrade.
func fileOfFormat(t *testing.T, n byte) (path string, wantUnchanged func()) {
	path = filepath.Join(t.TempDir(), "table.db")
	tbl := openWith(t, path, Options{})
	err := tbl.db.Update(func(tx *bbolt.Tx) error { return tx.Bucket(bucketMeta).Put(keyFormat, []byte{n}) })
	before, failed := os.ReadFile(path)
	closeTable(t, tbl)
	if err := errors.Join(err, failed, os.WriteFile(path, before, fileMode)); err != nil {
		t.Fatal(err)
	}
	return path, func() {
		t.Helper()
		if now, _ := os.ReadFile(path); !bytes.Equal(now, before) {
			t.Error("the file has changed")
		}
	}
}

func TestNewerFileIsRefusedInOneSentence(t *testing.T) {
	path, wantUnchanged := fileOfFormat(t, format+1)
	_, opening := Open(path, Options{})
	_, verifying := Verify(path)
	for _, err := range []error{opening, verifying} {
		if !errors.Is(err, errNewer) || strings.ContainsAny(strings.ReplaceAll(err.Error(), path, ""), ".\n") || strings.Contains(err.Error(), "damaged") {
			t.Errorf("Open or Verify = %v, want errNewer in one sentence that does not mention damage", err)
		}
	}
	wantUnchanged()
}

func TestNoUpgradeWithoutACopy(t *testing.T) {
	path, wantUnchanged := fileOfFormat(t, 1)
	kept := path + ".format-1"
	os.Mkdir(kept, 0o700)
	if _, err := Open(path, Options{}); err == nil || !strings.Contains(err.Error(), "cannot be kept") {
		t.Fatalf("with a folder in the way: Open = %v, want an error that says the copy cannot be kept", err)
	}
	wantUnchanged()
	os.Remove(kept)
	os.WriteFile(kept+".new", []byte("left by a crash"), 0o644)
	closeTable(t, openWith(t, path, Options{}))
	if info, err := os.Stat(kept); err != nil || info.Mode().Perm() != fileMode {
		t.Fatalf("Stat of the kept copy = %v, %v, want a private file", info, err)
	}
	os.Remove(kept)
	closeTable(t, openWith(t, path, Options{}))
	if left, _ := filepath.Glob(path + ".*"); len(left) > 0 {
		t.Errorf("after a second start: %q, want no extra files", left)
	}
}
