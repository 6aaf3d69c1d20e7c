package bolt

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"go.etcd.io/bbolt"

	"blindpost/shared/table"
)

// Backup writes the file as it is at one moment, and returns its size. Reads and writes go on
// meanwhile, but for a write that needs more memory map than there is: the file has doubled then,
// and the write waits for the end of the copy. So w should be no slower than a disk. Scrub and Compact
// wait too: the copy reads pages that are free by now.
func (t *Table) Backup(ctx context.Context, w io.Writer) (int64, error) {
	tx, err := t.beginCopy()
	if err != nil {
		return 0, err
	}
	defer t.copies.Add(-1)
	n, err := tx.WriteTo(untilDone{ctx, w})
	if err != nil {
		err = fmt.Errorf("failed to copy the database: %w", err)
	}
	return n, rollback(tx, err)
}

// beginCopy begins a read that does not hold reading: the writer goes on beside it, and looks at
// copies.
func (t *Table) beginCopy() (*bbolt.Tx, error) {
	if t.ended.Load() {
		return nil, ErrClosed
	}
	tx, err := t.begin()
	if err != nil {
		return nil, err
	}
	t.copies.Add(1)
	t.reading.RUnlock()
	return tx, nil
}

// untilDone fails when its context is over.
type untilDone struct {
	ctx context.Context
	w   io.Writer
}

func (u untilDone) Write(b []byte) (int, error) {
	if err := u.ctx.Err(); err != nil {
		return 0, err
	}
	return u.w.Write(b)
}

// errCopying says that a backup is under way.
var errCopying = errors.New("a backup is under way: try again when it has ended")

// Compact writes the file again in its own size, and returns how large it was and is. Other writes
// wait meanwhile.
func (t *Table) Compact(ctx context.Context) (before, after int64, _ error) {
	before, err := t.Size()
	if err != nil {
		return 0, 0, err
	}
	r := t.newRequest()
	r.scrub, r.compact = true, true
	answered, err := t.submit(ctx, r)
	if answered {
		t.release(r)
	}
	if err != nil {
		return 0, 0, err
	}
	after, err = t.Size()
	return before, after, err
}

// Size is how many bytes the file has.
func (t *Table) Size() (int64, error) {
	info, err := os.Stat(t.path)
	if err != nil {
		return 0, fmt.Errorf("failed to look at the database: %w", err)
	}
	return info.Size(), nil
}

// compact is Compact, by the writer.
func (t *Table) compact() error {
	if t.broken {
		return ErrBroken
	}
	aside := t.path + ".new"
	_ = os.Remove(aside)
	small, err := writeCompacted(t.db, aside)
	if err == nil {
		err = t.replace(small, aside)
	}
	if err != nil {
		_ = os.Remove(aside)
		return fmt.Errorf("failed to compact the database: %w", err)
	}
	t.accountFor(true)
	return nil
}

// replace puts a smaller file into the place of the file.
func (t *Table) replace(small *database, aside string) error {
	t.reading.Lock() // until all have ended who read the old file
	defer t.reading.Unlock()
	if t.copies.Load() > 0 {
		return errors.Join(errCopying, small.Close())
	}
	db, err := t.names.replace(t.db, small, aside, t.path)
	if db == nil { // t.db is closed, and answers every read so
		t.broken = true
		close(t.failed)
		return err
	}
	t.db = db
	return err
}

// Snapshot visits all items as they are at one moment, in the order of their keys. It is not for
// many items: until it ends, no page that it may read is used again.
func (t *Table) Snapshot(ctx context.Context, visit func(table.Item) error) error {
	tx, err := t.beginCopy()
	if err != nil {
		return err
	}
	defer t.copies.Add(-1)
	return rollback(tx, tx.Bucket(bucketItems).ForEach(func(k, stored []byte) error {
		it, ok, err := itemOf(k, stored, t.now())
		if err != nil || !ok {
			return err
		}
		return errors.Join(ctx.Err(), visit(it))
	}))
}
