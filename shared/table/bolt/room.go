package bolt

import (
	"bytes"
	"errors"
	"fmt"
	"sync/atomic"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"blindpost/shared/table"
)

// room is how much of the file is in use, and who uses it. bbolt itself keeps the ceiling: it
// fails a commit that would make the file larger. Large values need neighbouring pages, so that
// may happen below the ceiling; the small writes of the same batch then go on.
type room struct {
	max     int64 // 0: no ceiling
	account func(partition string, delta int64)
	used    atomic.Int64

	// Owned by the writer.
	deltas map[string]int64 // what the batch changes, by partition
	// After a commit that found no room, the next large requests are refused without a try: each
	// such commit reads the file to find the free pages again.
	refusing int
}

const (
	// refusals is how many large requests are refused then.
	refusals = 64
	// refusable is the size from which a request is large. Smaller ones fit into any page.
	refusable = 1 << 10
	// keptFree is what large requests leave free, or a quarter of a small file: a deletion needs
	// pages too, before it frees any.
	keptFree = 8 << 20
	// growSteps is in how many steps at least a file grows to its ceiling, largestStep the
	// largest of them.
	growSteps, largestStep = 64, 16 << 20
)

// mappable lowers a ceiling to what a process with addresses of so many bits can map. bbolt maps the whole
// file in one piece, and its next size after 1 GiB does not fit among 32-bit addresses.
func mappable(ceiling int64, bits int) int64 {
	const most = 1 << 30
	if bits == 32 && (ceiling == 0 || ceiling > most) {
		return most
	}
	return ceiling
}

// Room is how many bytes of the file are in use, and how many may be: its ceiling, less what is
// kept free. What has been deleted is room for what comes. Both are 0 without a ceiling.
func (t *Table) Room() (used, usable int64) {
	return t.room.used.Load(), t.room.max - min(keptFree, t.room.max/4)
}

// fitSteps keeps bbolt from reserving the last part of a small file in one large step.
func fitSteps(db *bbolt.DB) {
	if db.MaxSize > 0 {
		db.AllocSize = max(db.Info().PageSize, min(largestStep, db.MaxSize/growSteps))
	}
}

// openRoom looks at what is in the file.
func (t *Table) openRoom() error {
	if t.room.account != nil {
		err := t.db.View(func(tx *bbolt.Tx) error {
			// Not through deltas: a map stays as large as it was, and each commit walks over that one.
			c := tx.Bucket(bucketItems).Cursor()
			for k, v := c.First(); k != nil; {
				partition, size := partitionOf(k), int64(0)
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
	t.accountFor(true)
	return nil
}

// itemSize is what an item counts; nothing if it is absent.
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

// accountFor tells what the last batch has changed, if it was done, and looks how many pages are
// in use.
func (t *Table) accountFor(done bool) {
	r := &t.room
	if done {
		for partition, delta := range r.deltas {
			r.account(partition, delta)
		}
	}
	clear(r.deltas)
	if r.max == 0 || !done {
		return
	}
	tx, err := t.db.Begin(false)
	if err != nil {
		return // the next one will do
	}
	pages := tx.Size() / int64(t.db.Info().PageSize)
	_ = tx.Rollback()
	s := t.db.Stats()
	r.used.Store((pages - int64(s.FreePageN) - int64(s.PendingPageN)) * int64(t.db.Info().PageSize))
}

// isFull reports whether a commit has failed because the file may not grow.
func isFull(err error) bool { return errors.Is(err, bolterrors.ErrMaxSizeReached) }

// oneByOne carries out a batch again that found no room, and answers it: only what does not fit
// is refused.
func (t *Table) oneByOne(batch []*request) {
	for _, r := range batch {
		r.err, r.old, r.swept, r.more = nil, nil, 0, false
		if t.refusesLarge(r) {
			continue
		}
		err := t.carryOut([]*request{r})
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

// refusesLarge refuses a large request, if that is due, and answers it.
func (t *Table) refusesLarge(r *request) bool {
	used, usable := t.Room()
	switch {
	case usable == 0 || r.size < refusable:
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
