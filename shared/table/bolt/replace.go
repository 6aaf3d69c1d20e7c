package bolt

import (
	"errors"
	"fmt"
	"os"
	"runtime"

	"go.etcd.io/bbolt"
)

// renamer is how a system renames files. Tests replace it.
type renamer struct {
	rename func(from, to string) error
	// needsClose says that neither file may be open.
	needsClose bool
}

var systemRenamer = renamer{rename: os.Rename, needsClose: runtime.GOOS == "windows"}

// replace renames the file of next from tmpPath to path, replacing the file of old. Both hold the
// same items. It returns the database that is now at path, and closes the other. After an error
// that is the old file, or nil if no file could be reopened. There must be no readers.
func (r renamer) replace(old, next *database, tmpPath, path string) (*database, error) {
	if r.needsClose {
		return r.replaceClosed(old, next, tmpPath, path)
	}
	// Both stay locked, so no other process comes in between.
	if err := r.rename(tmpPath, path); err != nil {
		return old, errors.Join(err, next.Close())
	}
	syncDirectory(path)
	_ = old.Close() // next holds the same data
	return next, nil
}

func (r renamer) replaceClosed(old, next *database, tmpPath, path string) (*database, error) {
	oldTx := old.lastCommit()
	nextTx := next.lastCommit()
	if err := next.Close(); err != nil {
		return old, err
	}
	_ = old.Close() // all of it is on the disk; if it is still open, the rename fails
	want := nextTx
	errRename := r.rename(tmpPath, path)
	if errRename != nil {
		want = oldTx
	}
	syncDirectory(path)
	db, err := reopen(path, old.options, want)
	if err != nil {
		return nil, errors.Join(errRename, fmt.Errorf("failed to open the database again: %w", err))
	}
	return db, errRename
}

// reopen opens a file that was briefly unlocked. It fails if the file has changed, because the
// cache would then be wrong.
func reopen(path string, o bbolt.Options, lastCommit int) (*database, error) {
	db, err := openDatabase(path, o)
	if err != nil {
		return nil, err
	}
	if db.lastCommit() != lastCommit {
		return nil, errors.Join(errors.New("another process has changed it"), db.Close())
	}
	return db, nil
}

// lastCommit is the number of the last transaction that has written.
func (d *database) lastCommit() (id int) {
	_ = d.View(func(tx *bbolt.Tx) error { // it fails only for a closed database
		id = tx.ID()
		return nil
	})
	return id
}
