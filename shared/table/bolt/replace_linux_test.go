package bolt

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"go.etcd.io/bbolt"

	"blindpost/shared/table"
)

// notOpen returns an error if this process has one of the files open.
func notOpen(paths ...string) error {
	descriptors, _ := filepath.Glob("/proc/self/fd/*")
	if len(descriptors) == 0 {
		return errors.New("open files cannot be listed")
	}
	for _, path := range paths {
		file, err := os.Stat(path)
		if err != nil {
			continue
		}
		for _, fd := range descriptors {
			if open, err := os.Stat(fd); err == nil && os.SameFile(file, open) {
				return fmt.Errorf("%s is open", path)
			}
		}
	}
	return nil
}

// likeWindows refuses to rename or replace an open file, and else calls rename.
func likeWindows(rename func(from, to string) error) renamer {
	return renamer{needsClose: true, rename: func(from, to string) error {
		if err := notOpen(from, to); err != nil {
			return err
		}
		return rename(from, to)
	}}
}

// sparseTable has the item key(0) in a file that is worth shrinking.
func sparseTable(t *testing.T, names renamer) *Table {
	tbl, err := openFile(filepath.Join(t.TempDir(), "table.db"), Options{CacheBytes: -1}, names)
	noError(t, err)
	t.Cleanup(func() { closeTable(t, tbl) })
	mustWrite(t, tbl, put(0))
	noError(t, os.Truncate(tbl.path, worthShrinking))
	return tbl
}

// wantUsable checks that a table can read and write, holds the lock, and has left no temporary files.
func wantUsable(t *testing.T, tbl *Table, shrunk bool) {
	t.Helper()
	mustWrite(t, tbl, put(1))
	_, err := tbl.Get(ctx, key(0))
	noError(t, err)
	if size, err := tbl.Size(); err != nil || size < worthShrinking != shrunk {
		t.Errorf("Size = %d, %v, want shrunk: %t", size, err, shrunk)
	}
	if _, err := Open(tbl.path, Options{LockTimeout: 1}); !errors.Is(err, ErrInUse) {
		t.Errorf("a second Open: %v, want ErrInUse", err)
	}
	if left, _ := filepath.Glob(tbl.path + ".*"); len(left) > 0 {
		t.Errorf("temporary files left: %q", left)
	}
}

func TestShrinkingWhereOpenFilesCannotBeRenamed(t *testing.T) {
	refuse := func(string, string) error { return errors.New("a virus scanner has it") }
	for system, c := range map[string]struct {
		names renamer
		works bool
	}{
		"closed first":  {likeWindows(os.Rename), true},
		"still refused": {likeWindows(refuse), false},
		"not closed":    {renamer{rename: likeWindows(os.Rename).rename}, false},
	} {
		t.Run(system+"/Compact", func(t *testing.T) {
			tbl := sparseTable(t, c.names)
			var readers sync.WaitGroup
			readers.Go(func() {
				for range 500 {
					if _, err := tbl.Get(ctx, key(0)); err != nil {
						t.Errorf("Get during Compact = %v, want nil", err)
						return
					}
				}
			})
			if _, _, err := tbl.Compact(ctx); (err == nil) != c.works {
				t.Errorf("Compact = %v, want success: %t", err, c.works)
			}
			readers.Wait()
			wantUsable(t, tbl, c.works)
		})
		t.Run(system+"/Scrub", func(t *testing.T) {
			tbl := sparseTable(t, c.names)
			noError(t, tbl.Scrub(ctx))
			wantUsable(t, tbl, c.works)
		})
		t.Run(system+"/Open", func(t *testing.T) {
			before := sparseTable(t, renamer{rename: refuse})
			closeTable(t, before)
			tbl, err := openFile(before.path, Options{}, c.names)
			noError(t, err)
			defer closeTable(t, tbl)
			wantUsable(t, tbl, c.works)
		})
	}
}

// While the file is closed it has no lock. If another process writes to it then, the table must fail.
func TestFileChangedWhileItWasClosed(t *testing.T) {
	tbl := sparseTable(t, likeWindows(func(from, to string) error {
		noError(t, os.Rename(from, to))
		other, err := bbolt.Open(to, fileMode, nil)
		noError(t, err)
		return errors.Join(other.Update(func(*bbolt.Tx) error { return nil }), other.Close())
	}))
	if _, _, err := tbl.Compact(ctx); err == nil {
		t.Error("Compact succeeded although the file was changed, want an error")
	}
	select {
	case <-tbl.Failed():
	default:
		t.Error("the Failed channel is open, want it closed")
	}
	if _, err := tbl.Write(ctx, table.Op{Action: table.Delete, Key: key(0)}); !errors.Is(err, ErrBroken) {
		t.Errorf("Write = %v, want ErrBroken", err)
	}
	closeTable(t, tbl)
	if n, err := Verify(tbl.path); n != 1 || err != nil {
		t.Errorf("Verify = %d, %v, want 1", n, err)
	}
}

func TestUpgradeWhereOpenFilesCannotBeRenamed(t *testing.T) {
	path, _ := fileOfFormat(t, 1)
	tbl, err := openFile(path, Options{}, likeWindows(os.Rename))
	noError(t, err)
	_, err = tbl.Backup(ctx, io.Discard)
	noError(t, err)
	closeTable(t, tbl)
	_, err = Verify(path + ".format-1")
	noError(t, errors.Join(err, notOpen(path, path+".format-1")))
}

// Backup and restore rename or remove a file after Verify, also one that it has refused.
func TestVerifyLeavesNothingOpen(t *testing.T) {
	whole := newSample(t)
	wrong := whole.clone()
	wrong.page(wrong.leaf)[0]++
	for _, s := range []sample{whole, wrong, {bytes: whole.bytes[:100]}, {}} {
		path := s.write(t)
		_, _ = Verify(path)
		noError(t, notOpen(path))
	}
}
