package bolt

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"go.etcd.io/bbolt"

	"blindpost/shared/table"
)

// Verify reads all of a file that no process uses: its pages, and each item. It returns how many
// items there are.
func Verify(path string) (items int, _ error) {
	db, err := openChecked(path, defaultLockTimeout)
	if err != nil {
		return 0, unusable(path, err)
	}
	return verifyItems(db.DB, path)
}

// VerifyFile is [Verify] for an open file, which may have been unlinked. It closes f.
func VerifyFile(f *os.File) (items int, _ error) {
	const name = "the copy"
	defer f.Close()
	if err := checkFile(f); err != nil {
		return 0, unusable(name, err)
	}
	db, err := bbolt.Open(f.Name(), fileMode, &bbolt.Options{
		ReadOnly: true,
		Timeout:  defaultLockTimeout,
		OpenFile: func(string, int, os.FileMode) (*os.File, error) { return f, nil },
	})
	if err != nil {
		return 0, unusable(name, err)
	}
	return verifyItems(db, name)
}

// verifyItems decodes and counts the items, and closes db.
func verifyItems(db *bbolt.DB, name string) (items int, _ error) {
	err := readAll(db, name, func(_, stored []byte) error {
		items++
		if _, err := table.DecodeItem(table.Key{Partition: "p", Sort: "s"}, stored); err != nil {
			return unusable(name, damaged(err))
		}
		return nil
	})
	return items, err
}

func unusable(name string, cause error) error {
	return fmt.Errorf("%s cannot be used: %w", name, cause)
}

// Visit checks the pages of a file that no process uses, and visits the items that have not expired
// at now, in the order of their keys. It changes nothing. If a process holds the file, the error is
// [ErrInUse].
func Visit(ctx context.Context, path string, now time.Time, visit func(table.Item) error) error {
	db, err := openChecked(path, defaultLockTimeout)
	if err != nil {
		return unusable(path, err)
	}
	return readAll(db.DB, path, func(key, stored []byte) error {
		it, ok, err := itemOf(key, stored, now)
		if err != nil || !ok {
			return err
		}
		return errors.Join(ctx.Err(), visit(it))
	})
}

// readAll calls each for every stored item, and returns its error as it is. It closes db.
func readAll(db *bbolt.DB, name string, each func(key, stored []byte) error) error {
	err := db.View(func(tx *bbolt.Tx) error {
		n, err := formatOf(tx)
		if err == nil && n == 0 {
			err = errForeign
		}
		if err != nil {
			return unusable(name, err)
		}
		return tx.Bucket(bucketItems).ForEach(each)
	})
	return errors.Join(err, db.Close())
}
