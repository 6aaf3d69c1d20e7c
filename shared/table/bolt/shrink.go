package bolt

import (
	"errors"
	"fmt"
	"os"

	"go.etcd.io/bbolt"
)

// A bbolt file never shrinks: it keeps freed pages for reuse. So Open compacts a file that is
// mostly empty, and so does Scrub if the file holds little data.
const (
	// worthShrinking is the size in bytes below which a file is not compacted automatically.
	worthShrinking = 8 << 20
	// sparse is the ratio of file size to content from which a file is compacted.
	sparse = 4
	// shrinkBatch is how many bytes one transaction copies.
	shrinkBatch = 8 << 20
)

// shrinkIfSparse compacts db if that is worth the work, and returns the database to use. The new
// file replaces the old one atomically once it is on disk, so a crash at any point leaves one of
// the two. If it cannot be written (the disk may be full), db is returned. After an error no
// database is open.
func shrinkIfSparse(db *database, path string, names renamer) (*database, error) {
	tmpPath := path + ".new"
	_ = os.Remove(tmpPath) // left by an interrupted attempt
	if info, err := os.Stat(path); err == nil && info.Size() >= worthShrinking && usedBytes(db.DB)*sparse <= info.Size() {
		defer func() { _ = os.Remove(tmpPath) }() // in case it was not renamed
		if small, err := writeCompacted(db, tmpPath); err == nil {
			db, err = names.replace(db, small, tmpPath, path)
			if db == nil {
				return nil, err
			}
		}
	}
	return db, nil
}

// usedBytes returns the total size of the pages in use.
func usedBytes(db *bbolt.DB) (n int64) {
	free := 0 // without the list, the file counts as full
	if list, err := freeListOf(db); err == nil {
		free = list.count()
	}
	_ = db.View(func(tx *bbolt.Tx) error { // the callback cannot fail
		n = tx.Size() - int64(free)*int64(db.Info().PageSize)
		return nil
	})
	return n
}

func writeCompacted(db *database, tmpPath string) (*database, error) {
	small, err := openDatabase(tmpPath, db.options)
	if err != nil {
		return nil, fmt.Errorf("failed to make a smaller file: %w", err)
	}
	if err := bbolt.Compact(small.DB, db.DB, shrinkBatch); err != nil {
		return nil, errors.Join(fmt.Errorf("failed to write a smaller file: %w", err), small.Close())
	}
	return small, nil
}
