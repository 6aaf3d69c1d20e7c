package bolt

import (
	"errors"
	"fmt"
	"log/slog"
	"os"

	"go.etcd.io/bbolt"
)

// format is the version of the file. Raise it when an older binary would misread the buckets or the
// items in them, and add a file of the last binary before that to internal/test/upgrade.
//
//  1. Bucket "items" maps storage keys to encoded items, bucket "expiry" has expiry keys with empty values.
//  2. The same buckets. Items may hold information that early binaries of format 1 would ignore,
//     such as that a group is suspended.
const format = 2

var (
	errNewer   = errors.New("a newer version of Blindpost wrote it")
	errForeign = &damageError{problem: errors.New("it is damaged, or not a Blindpost database")}
)

// formatOf returns the format of a file that this version can read; 0 for a new file.
func formatOf(tx *bbolt.Tx) (byte, error) {
	meta := tx.Bucket(bucketMeta)
	if meta == nil {
		if name, _ := tx.Cursor().First(); name != nil {
			return 0, errForeign
		}
		return 0, nil
	}
	switch v := meta.Get(keyFormat); {
	case len(v) != 1 || v[0] == 0:
		return 0, errForeign
	case v[0] > format:
		return 0, fmt.Errorf("%w (format %d, and this one reads up to %d), so run that version, or put back the copy that it has kept beside the database", errNewer, v[0], format)
	case tx.Bucket(bucketItems) == nil || tx.Bucket(bucketExpiry) == nil:
		return 0, errForeign // with a damaged name, an empty bucket would take the place of the items
	default:
		return v[0], nil
	}
}

// prepareFile makes the buckets of a new file, refuses a newer file, and upgrades an older one. It
// writes nothing to an older file before a copy of it is on the disk.
func prepareFile(db *bbolt.DB, path string, names renamer, log *slog.Logger) error {
	err := db.View(func(tx *bbolt.Tx) error {
		old, err := formatOf(tx)
		if err != nil || old == 0 || old == format {
			return err
		}
		kept := fmt.Sprint(path, ".format-", old)
		if err := keepCopy(tx, kept, names); err != nil {
			return fmt.Errorf("it has an older format and stays as it is, because a copy of it cannot be kept: %w", err)
		}
		if log != nil {
			log.Warn("upgrading the database to a newer format; a copy is kept for the older version: delete it once you no longer need to downgrade", "copy", kept)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return db.Update(func(tx *bbolt.Tx) error {
		for _, name := range [][]byte{bucketMeta, bucketItems, bucketExpiry} {
			if _, err := tx.CreateBucketIfNotExists(name); err != nil {
				return err
			}
		}
		return tx.Bucket(bucketMeta).Put(keyFormat, []byte{format})
	})
}

// keepCopy copies the database to the path kept, through a temporary file so that the copy is never
// partial. It replaces the copy of an earlier upgrade.
func keepCopy(tx *bbolt.Tx, kept string, names renamer) error {
	tmpPath := kept + ".new"
	_ = os.Remove(tmpPath) // left by an interrupted attempt
	f, err := os.OpenFile(tmpPath, os.O_WRONLY|os.O_CREATE|os.O_EXCL, fileMode)
	if err != nil {
		return err
	}
	_, err = tx.WriteTo(f)
	if err = errors.Join(err, f.Sync(), f.Close()); err == nil {
		err = names.rename(tmpPath, kept)
	}
	if err != nil {
		_ = os.Remove(tmpPath)
		return err
	}
	syncDirectory(kept)
	return nil
}
