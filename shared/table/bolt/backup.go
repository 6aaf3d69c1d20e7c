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

// Backup writes a consistent snapshot of the file to w, and returns its size. Reads and writes
// continue meanwhile. The exception is a write that needs a larger memory map, which happens when
// the file has doubled: it waits until the copy ends. So w should be no slower than a disk. Scrub
// and Compact are held off too, because the copy reads pages that have since been freed.
func (t *Table) Backup(ctx context.Context, w io.Writer) (int64, error) {
	tx, err := t.beginCopy()
	if err != nil {
		return 0, err
	}
	defer t.copies.Add(-1)
	n, err := tx.WriteTo(contextWriter{ctx, w})
	if err != nil {
		err = fmt.Errorf("failed to copy the database: %w", err)
	}
	return n, rollback(tx, err)
}

// beginCopy begins a long read transaction. Instead of holding t.reading, which would block the
// writer, it is counted in t.copies. The caller decrements that when it is done.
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

// contextWriter is a writer that fails once its context is done.
type contextWriter struct {
	ctx context.Context
	w   io.Writer
}

func (u contextWriter) Write(b []byte) (int, error) {
	if err := u.ctx.Err(); err != nil {
		return 0, err
	}
	return u.w.Write(b)
}

// errCopying says that a backup is under way.
var errCopying = errors.New("a backup is under way: try again when it has ended")

// Compact rewrites the file without its free pages, and returns its size before and after. Other
// writes wait meanwhile.
func (t *Table) Compact(ctx context.Context) (before, after int64, _ error) {
	before, err := t.Size()
	if err != nil {
		return 0, 0, err
	}
	r := t.newRequest()
	r.scrub = true
	r.compact = true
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
		return 0, fmt.Errorf("failed to get the size of the database: %w", err)
	}
	return info.Size(), nil
}

// compact does the work of Compact in the writer goroutine.
func (t *Table) compact() error {
	if t.broken {
		return ErrBroken
	}
	tmpPath := t.path + ".new"
	_ = os.Remove(tmpPath)
	small, err := writeCompacted(t.db, tmpPath)
	if err == nil {
		err = t.replace(small, tmpPath)
	}
	if err != nil {
		_ = os.Remove(tmpPath)
		return fmt.Errorf("failed to compact the database: %w", err)
	}
	t.updateUsage(true)
	return nil
}

// replace swaps in the compacted database small, whose file is at tmpPath.
func (t *Table) replace(small *database, tmpPath string) error {
	t.reading.Lock() // waits for all readers of the old file
	defer t.reading.Unlock()
	if t.copies.Load() > 0 {
		return errors.Join(errCopying, small.Close())
	}
	db, err := t.names.replace(t.db, small, tmpPath, t.path)
	if db == nil { // t.db is closed, so every read now fails with ErrClosed
		t.broken = true
		close(t.failed)
		return err
	}
	t.db = db
	return err
}

// Snapshot visits all items as they are at one moment, in the order of their keys. It is unsuitable
// for large tables, because no page that it may read can be reused until it ends.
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
