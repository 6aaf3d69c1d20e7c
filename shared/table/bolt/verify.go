package bolt

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.etcd.io/bbolt"

	"blindpost/shared/table"
)

// Verify reads all of a file that no process uses: its pages, and each item. It returns how many
// items there are.
func Verify(path string) (items int, _ error) {
	err := readAll(path, func(_, stored []byte) error {
		items++
		if _, err := table.DecodeItem(table.Key{Partition: "p", Sort: "s"}, stored); err != nil {
			return fmt.Errorf("%s cannot be used: %w", path, damaged(err))
		}
		return nil
	})
	return items, err
}

// Visit checks the pages of a file that no process uses, and visits the items that have not expired
// at now, in the order of their keys. It changes nothing. If a process holds the file, the error is
// [ErrInUse].
func Visit(ctx context.Context, path string, now time.Time, visit func(table.Item) error) error {
	return readAll(path, func(key, stored []byte) error {
		it, ok, err := itemOf(key, stored, now)
		if err != nil || !ok {
			return err
		}
		return errors.Join(ctx.Err(), visit(it))
	})
}

// readAll calls each for every stored item, and returns its error as it is.
func readAll(path string, each func(key, stored []byte) error) error {
	db, err := openChecked(path, defaultLockTimeout)
	if err != nil {
		return fmt.Errorf("%s cannot be used: %w", path, err)
	}
	err = db.View(func(tx *bbolt.Tx) error {
		n, err := formatOf(tx)
		if err == nil && n == 0 {
			err = errForeign
		}
		if err != nil {
			return fmt.Errorf("%s cannot be used: %w", path, err)
		}
		return tx.Bucket(bucketItems).ForEach(each)
	})
	return errors.Join(err, db.Close())
}
