package bolt

import (
	"errors"
	"fmt"
	"os"

	"go.etcd.io/bbolt"
)

// A file of bbolt never shrinks: it keeps the pages of what was deleted for what comes. Open
// writes a file again that is mostly empty, and so does Scrub if little is in it.
const (
	// worthShrinking is the smallest file that is looked at, in bytes.
	worthShrinking = 8 << 20
	// sparse is how many times as large as its content a file is that is written again.
	sparse = 4
	// shrinkBatch is how many bytes one transaction copies.
	shrinkBatch = 8 << 20
)

// shrunk is the database in a file of its own size, if that is worth the work, and else db. The
// new file takes the place of the old one in one step, when all of it is on the disk: a crash at
// any point leaves one of the two. If it cannot be written (the disk may be full), db stays.
// After an error no database is open.
func shrunk(db *database, path string, names renamer) (*database, error) {
	aside := path + ".new"
	_ = os.Remove(aside) // of an earlier try that was cut off
	if info, err := os.Stat(path); err == nil && info.Size() >= worthShrinking && content(db.DB)*sparse <= info.Size() {
		defer func() { _ = os.Remove(aside) }() // where it is still there
		if small, err := writeCompacted(db, aside); err == nil {
			if db, err = names.replace(db, small, aside, path); db == nil {
				return nil, err
			}
		}
	}
	return db, nil
}

// content is how many bytes the pages take that hold something.
func content(db *bbolt.DB) (n int64) {
	free, _ := freeList(db)                // without it the file counts as full
	_ = db.View(func(tx *bbolt.Tx) error { // it returns what the function does
		n = tx.Size() - int64(len(free))*int64(db.Info().PageSize)
		return nil
	})
	return n
}

func writeCompacted(db *database, aside string) (*database, error) {
	small, err := openDatabase(aside, db.options)
	if err != nil {
		return nil, fmt.Errorf("failed to make a smaller file: %w", err)
	}
	if err := bbolt.Compact(small.DB, db.DB, shrinkBatch); err != nil {
		return nil, errors.Join(fmt.Errorf("failed to write a smaller file: %w", err), small.Close())
	}
	return small, nil
}
