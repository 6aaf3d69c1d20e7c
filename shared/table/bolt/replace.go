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

// replace puts the file of next, which is named aside and has the same items, in the place of the
// file of old. It returns the database that is at path then and closes the other: after an error
// that has the old file, or is nil if no file could be opened again. Nobody may be reading.
func (r renamer) replace(old, next *database, aside, path string) (*database, error) {
	if r.needsClose {
		return r.replaceClosed(old, next, aside, path)
	}
	// Both stay locked, so no other process comes in between.
	if err := r.rename(aside, path); err != nil {
		return old, errors.Join(err, next.Close())
	}
	syncDirectory(path)
	_ = old.Close() // there is nothing in it that is not in the other
	return next, nil
}

func (r renamer) replaceClosed(old, next *database, aside, path string) (*database, error) {
	oldTx, nextTx := old.lastCommit(), next.lastCommit()
	if err := next.Close(); err != nil {
		return old, err
	}
	_ = old.Close() // all of it is on the disk; if it is still open, the rename fails
	want, errRename := nextTx, r.rename(aside, path)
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

// reopen opens a file that was not locked for a moment. It must be as it was left, or the cache
// would be wrong.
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
