package bolt

import (
	"bytes"
	"context"
	"fmt"
	"time"

	"blindpost/shared/table"
)

// scanBytes is how much Scan reads at a time. Decoded items are several times as large, and those
// of a small page stay in the cache of the processor.
const scanBytes = 32 << 10

// Scan visits the items of all partitions that begin with prefix, in order. It is for
// the recovery at start; the table contract has no operation over all partitions. It
// reads in pages, each in a transaction of its own, so that it never blocks writers.
func (t *Table) Scan(ctx context.Context, prefix string, visit func(table.Item) error) error {
	for from := []byte(prefix); from != nil; {
		if err := ctx.Err(); err != nil {
			return err
		}
		items, next, err := t.scanPage(prefix, from)
		if err != nil {
			return err
		}
		for _, it := range items {
			if err := visit(it); err != nil {
				return err
			}
		}
		from = next
	}
	return nil
}

// scanPage returns a page of items and the key of the next page, nil at the end.
func (t *Table) scanPage(prefix string, from []byte) ([]table.Item, []byte, error) {
	if t.ended.Load() {
		return nil, nil, ErrClosed
	}
	tx, err := t.begin()
	if err != nil {
		return nil, nil, err
	}
	var items []table.Item
	var next []byte
	size := 0
	now := t.now()
	cursor := tx.Bucket(bucketItems).Cursor()
	for k, stored := cursor.Seek(from); k != nil && bytes.HasPrefix(k, []byte(prefix)); k, stored = cursor.Next() {
		if size >= scanBytes {
			next = bytes.Clone(k)
			break
		}
		size += len(stored)
		it, ok, err := itemOf(k, stored, now)
		if err != nil {
			return nil, nil, t.end(tx, err)
		}
		if ok {
			items = append(items, it)
		}
	}
	return items, next, t.end(tx, nil)
}

// itemOf decodes a stored item; false if it has expired.
func itemOf(key, stored []byte, now time.Time) (table.Item, bool, error) {
	partition, sort, ok := bytes.Cut(key, []byte{separator})
	if !ok || table.Expired(stored, now) {
		return table.Item{}, false, nil
	}
	it, err := decodeStored(table.Key{Partition: string(partition), Sort: string(sort)}, stored)
	return it, err == nil, err
}

// decodeStored decodes an item of the file. Open checks pages, not the items in them.
func decodeStored(k table.Key, stored []byte) (table.Item, error) {
	it, err := table.DecodeItem(k, stored)
	if err != nil {
		return it, fmt.Errorf("failed to read the database: %w", damaged(err))
	}
	return it, nil
}
