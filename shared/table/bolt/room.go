package bolt

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"sync/atomic"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"blindpost/shared/table"
)

// room tracks how much of the file is in use, and by which partitions. bbolt itself enforces the
// size limit: it fails a commit that would exceed it. Large values need contiguous pages, so that
// can happen before the file is full; the small writes of the same batch are then retried.
type room struct {
	max     atomic.Int64 // 0: no size limit
	account func(partition string, delta int64)
	used    atomic.Int64

	raise   func() int64 // Options.RaiseMaxBytes
	askedAt atomic.Int64 // when raise was last called, in Unix seconds

	// Owned by the writer.
	deltas map[string]int64 // what the batch changes, by partition
	// refusing is how many more large requests are refused without being tried. It is set after a
	// commit has run out of space, because each such failure makes bbolt scan the file for free
	// pages.
	refusing int
}

const (
	// refusals is the initial value of room.refusing.
	refusals = 64
	// largeRequest is the size from which a request is large. Smaller ones fit into any page.
	largeRequest = 1 << 10
	// keptFree is the reserve that large requests may not use; in a small file it is a quarter of
	// the limit. A deletion needs pages too, before it frees any.
	keptFree = 8 << 20
	// A file grows to its size limit in at least growSteps steps, of at most largestStep bytes.
	growSteps   = 64
	largestStep = 16 << 20
)

// mappable lowers a size limit to what a process with the given address width can map. bbolt maps
// the whole file in one piece, and its next size after 1 GiB does not fit into a 32-bit address
// space.
func mappable(ceiling int64, bits int) int64 {
	const most = 1 << 30
	if bits == 32 && (ceiling == 0 || ceiling > most) {
		return most
	}
	return ceiling
}

// Room returns how many bytes of the file are in use, and how many may be used: the size limit
// minus a reserve. The space of deleted items counts as free. Both are 0 without a size limit.
func (t *Table) Room() (used, usable int64) {
	limit := t.sizeLimit()
	return t.room.used.Load(), limit - min(keptFree, limit/4)
}

// sizeLimit returns the size limit, which it first raises if that is due. The writer cannot do that alone, because a caller
// that finds too little room does not write.
func (t *Table) sizeLimit() int64 {
	r := &t.room
	limit := r.max.Load()
	if r.raise == nil {
		return limit
	}
	if now := t.now().Unix(); r.askedAt.Swap(now) == now {
		return limit
	}
	if higher := r.raise(); higher > limit {
		r.max.CompareAndSwap(limit, mappable(higher, strconv.IntSize))
	}
	return r.max.Load()
}

// applySizeLimit passes a raised limit on to bbolt, where only a writing transaction reads it.
func (t *Table) applySizeLimit() {
	limit := int(t.sizeLimit())
	if limit == t.db.MaxSize {
		return
	}
	t.db.MaxSize = limit
	t.db.options.MaxSize = limit // for a compacted file
	setAllocSize(t.db.DB)
	t.room.refusing = 0
}

// setAllocSize keeps bbolt from reserving the last part of a small file in one large step.
func setAllocSize(db *bbolt.DB) {
	if db.MaxSize > 0 {
		db.AllocSize = max(db.Info().PageSize, min(largestStep, db.MaxSize/growSteps))
	}
}

// openRoom measures the file's initial usage, and reports it to Options.Account.
func (t *Table) openRoom() error {
	if t.room.account != nil {
		err := t.db.View(func(tx *bbolt.Tx) error {
			// Keys are sorted by partition, so the inner loop sums one partition. The sums bypass deltas, because
			// a Go map never shrinks and every commit iterates over that one.
			c := tx.Bucket(bucketItems).Cursor()
			for k, v := c.First(); k != nil; {
				partition := partitionOf(k)
				size := int64(0)
				for ; k != nil && bytes.Equal(partitionOf(k), partition); k, v = c.Next() {
					size += itemSize(k, v)
				}
				t.room.account(string(partition), size)
			}
			return nil
		})
		if err != nil {
			return fmt.Errorf("failed to read what is stored: %w", err)
		}
	}
	t.updateUsage(true)
	return nil
}

// itemSize returns the number of bytes charged for an item, or 0 if it is absent.
func itemSize(key, enc []byte) int64 {
	if len(enc) == 0 {
		return 0
	}
	return int64(len(key) + len(enc))
}

func (r *room) grow(key []byte, by int64) {
	if r.account == nil || by == 0 {
		return
	}
	r.deltas[string(partitionOf(key))] += by
}

func partitionOf(key []byte) []byte {
	partition, _, _ := bytes.Cut(key, []byte{separator})
	return partition
}

// updateUsage reports the last batch's changes to Options.Account and recounts the pages in use. If
// the batch was not committed, it only discards the changes.
func (t *Table) updateUsage(done bool) {
	r := &t.room
	if done {
		for partition, delta := range r.deltas {
			r.account(partition, delta)
		}
	}
	clear(r.deltas)
	if r.max.Load() == 0 || !done {
		return
	}
	tx, err := t.db.Begin(false)
	if err != nil {
		return // the next batch will recount
	}
	pages := tx.Size() / int64(t.db.Info().PageSize)
	_ = tx.Rollback()
	s := t.db.Stats()
	r.used.Store((pages - int64(s.FreePageN) - int64(s.PendingPageN)) * int64(t.db.Info().PageSize))
}

// isFull reports whether a commit has failed because the file may not grow.
func isFull(err error) bool { return errors.Is(err, bolterrors.ErrMaxSizeReached) }

// retrySeparately runs and answers each request of a batch that ran out of space, so that only
// those that do not fit are refused.
func (t *Table) retrySeparately(batch []*request) {
	for _, r := range batch {
		r.err = nil
		r.old = nil
		r.swept = 0
		r.more = false
		if t.rejectIfTooLarge(r) {
			continue
		}
		err := t.execute([]*request{r})
		if isFull(err) {
			t.room.refusing = refusals
			err = table.ErrFull
		}
		if err != nil {
			refuse([]*request{r}, fmt.Errorf("failed to commit: %w", err))
		}
		r.done <- struct{}{}
	}
}

// rejectIfTooLarge answers a large request with table.ErrFull if space is short, and reports whether it did.
func (t *Table) rejectIfTooLarge(r *request) bool {
	used, usable := t.Room()
	switch {
	case usable == 0 || r.size < largeRequest:
		return false
	case used+int64(r.size) > usable:
	case t.room.refusing > 0:
		t.room.refusing--
	default:
		return false
	}
	refuse([]*request{r}, fmt.Errorf("failed to commit: %w", table.ErrFull))
	r.done <- struct{}{}
	return true
}
