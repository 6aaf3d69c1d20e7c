package bolt

import (
	"bytes"
	"cmp"
	"context"
	"fmt"

	"go.etcd.io/bbolt"
)

// A freed page keeps its content until it is reused. Scrub overwrites free pages with zeros, so
// that deleted data is no longer in the file.
//
// It touches only pages that are reachable from neither of bbolt's two meta pages, and that no
// reader can see. So a crash in the middle, or a damaged meta page, loses nothing that would not be
// lost without Scrub:
//
//   - A page is overwritten only if it is free after two consecutive commits, the later of which is
//     on disk. Scrub makes an empty commit for this purpose.
//   - Readers that began before the first commit have ended, and later readers cannot see the page.
//   - No commit runs meanwhile, because the writer goroutine itself does the work.
//
// The pages that the empty commit frees are left alone. They hold the same data as the pages that
// replace them.

// scrubBytes is how much one step reads or overwrites. It keeps the wait of a concurrent write
// short: at most 11 ms, while overwriting half of a 96 MB file took 54 ms.
const scrubBytes = 8 << 20

// Scrub overwrites what was deleted before the call, and gives most of the space of an
// almost empty file back. Other writes run in between. It costs nothing if nothing was
// written since the last time.
func (t *Table) Scrub(ctx context.Context) error {
	for {
		r := t.newRequest()
		r.scrub = true
		answered, err := t.submit(ctx, r)
		if !answered {
			return err
		}
		more := r.more
		t.release(r)
		if err != nil || !more {
			return err
		}
	}
}

// scrubAtEnd finishes scrubbing when the table is closed, until Close runs out of time. The next
// process does the rest.
func (t *Table) scrubAtEnd() {
	for more := true; more && !t.abandoned(); {
		var err error
		if more, err = t.scrubStep(); err != nil {
			return
		}
		more = more || (t.stale && t.copies.Load() == 0)
	}
}

// scrubStep does one step of Scrub. more is true if it has not reached the end of the file.
func (t *Table) scrubStep() (more bool, _ error) {
	if t.scrubAt == 0 {
		if !t.stale {
			return false, nil
		}
		t.stale = false // later writes are left for the next Scrub
	}
	size, used, err := t.overwriteFree()
	if err != nil {
		t.stale = true
		t.scrubAt = 0
		return false, fmt.Errorf("failed to overwrite free pages: %w", err)
	}
	if t.scrubAt > 0 {
		return true, nil
	}
	if size >= worthShrinking && used <= shrinkBatch && used*sparse <= size {
		_ = t.compact() // on failure the file stays as it is
	}
	return false, nil
}

// overwriteFree overwrites free pages from scrubAt on, and sets scrubAt to where it has
// stopped, 0 at the end. It returns how large the file is and how much of it is in use.
func (t *Table) overwriteFree() (size, used int64, _ error) {
	if t.broken {
		return 0, 0, ErrBroken
	}
	before, err := t.freeBeforeCommit()
	if err != nil {
		return 0, 0, err
	}
	tx, err := t.db.Begin(true)
	if err != nil {
		return 0, 0, err
	}
	t.awaitReaders()
	if t.copies.Load() > 0 { // a backup may be reading pages that are now free, so try next time
		t.stale = true
		t.scrubAt = 0
		return 0, 0, rollback(tx, nil)
	}
	free, err := t.freePages(tx)
	if err != nil {
		return 0, 0, rollback(tx, err)
	}
	page := int64(t.db.Info().PageSize)
	for id := range free {
		if !free[id] {
			used += page
		}
		free[id] = free[id] && id < len(before) && before[id]
	}
	changed, err := t.overwrite(tx, free, page)
	if err == nil && changed {
		err = t.db.Sync()
	}
	return int64(len(free)) * page, used, rollback(tx, err)
}

// awaitReaders waits for the reads in progress to end.
func (t *Table) awaitReaders() {
	t.reading.Lock()
	defer t.reading.Unlock()
}

// freeBeforeCommit returns the free pages, and makes a commit that changes nothing.
func (t *Table) freeBeforeCommit() ([]bool, error) {
	tx, err := t.db.Begin(true)
	if err != nil {
		return nil, err
	}
	free, err := t.freePages(tx)
	if err == nil {
		err = tx.Bucket(bucketMeta).Put(keyFormat, []byte{format})
	}
	if err != nil {
		return nil, rollback(tx, err)
	}
	return free, t.finish(tx)
}

// freePages says of each page of the file whether it is free in the state that tx sees.
// What is beyond the last page of this state is free too: a process that was killed may
// have written there.
func (t *Table) freePages(tx *bbolt.Tx) ([]bool, error) {
	info, err := t.db.file.Stat()
	if err != nil {
		return nil, err
	}
	ids, err := freeList(t.db.DB)
	if err != nil {
		return nil, err
	}
	page := int64(t.db.Info().PageSize)
	free := make([]bool, info.Size()/page)
	for id := int(tx.Size() / page); id < len(free); id++ {
		free[id] = true
	}
	for _, id := range ids {
		if id < len(free) {
			free[id] = true
		}
	}
	return free, nil
}

// overwrite zeroes the selected pages from scrubAt on, skipping those that are already zero.
func (t *Table) overwrite(tx *bbolt.Tx, pages []bool, page int64) (changed bool, _ error) {
	zero := make([]byte, page)
	buf := make([]byte, page)
	for left := scrubBytes / page; t.scrubAt < len(pages); t.scrubAt++ {
		if !pages[t.scrubAt] {
			continue
		}
		left--
		if left < 0 {
			return changed, nil
		}
		at := int64(t.scrubAt) * page
		if _, err := t.db.file.ReadAt(buf, at); err != nil {
			return changed, err
		}
		if bytes.Equal(buf, zero) {
			continue
		}
		if p, err := tx.Page(t.scrubAt); err != nil || (p != nil && p.Type != "free") {
			return changed, cmp.Or(err, errFreeList)
		}
		changed = true
		if _, err := t.db.file.WriteAt(zero, at); err != nil {
			return changed, err
		}
	}
	t.scrubAt = 0
	return changed, nil
}
