package bolt

import (
	"bytes"
	"cmp"
	"context"
	"errors"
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
//
// Listing the free pages takes time in proportion to their number, so a scrub does it once. Writes
// run between its steps, and may take a listed page and free it again. The list therefore only says
// where to look: each step checks its own pages before and after its empty commit. A page that it
// skips has been written since, so it holds nothing that was deleted before the scrub.

// scrubBytes is how much one step reads or overwrites. It keeps the wait of a concurrent write
// short: about 11 ms, while overwriting half of a 96 MB file took 54 ms. The first step also makes the list.
const scrubBytes = 8 << 20

var errCommitRepeated = errors.New("the disk did not confirm a commit at once")

// Scrub overwrites what was deleted before the call, and gives most of the space of an
// almost empty file back. Other writes run in between. It costs nothing if nothing was
// written since the last time.
func (t *Table) Scrub(ctx context.Context) error {
	// If another call has begun a scrub, its list lacks what was deleted since. This call then finishes that scrub, and
	// does the next one too.
	for joined := true; ; {
		r := t.newRequest()
		r.scrub = true
		answered, err := t.submit(ctx, r)
		if !answered {
			return err
		}
		joined = joined && r.joined
		more := r.more || joined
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

// scrubStep does one step of Scrub. more is true if it has not reached the end of the list.
func (t *Table) scrubStep() (more bool, _ error) {
	if len(t.toScrub) == 0 && !t.stale {
		return false, nil
	}
	err := t.overwriteNext()
	if err == nil && len(t.toScrub) > 0 {
		return true, nil
	}
	t.toScrub = nil
	if err == nil {
		t.compactIfAlmostEmpty()
		return false, nil
	}
	t.stale = true // the next Scrub starts over
	if errors.Is(err, errCopying) {
		return false, nil
	}
	return false, fmt.Errorf("failed to overwrite free pages: %w", err)
}

func (t *Table) compactIfAlmostEmpty() {
	info, err := t.db.file.Stat()
	if err != nil || info.Size() < worthShrinking {
		return
	}
	if used := usedBytes(t.db.DB); used <= shrinkBatch && used*sparse <= info.Size() {
		_ = t.compact() // on failure the file stays as it is
	}
}

// overwriteNext takes one step's pages off the list, and overwrites those that are free before and after an empty commit.
func (t *Table) overwriteNext() error {
	if t.broken {
		return ErrBroken
	}
	tx, err := t.db.Begin(true)
	if err != nil {
		return err
	}
	commitID := tx.ID()
	pages, err := t.takeFreePages(tx)
	if err == nil {
		err = tx.Bucket(bucketMeta).Put(keyFormat, []byte{format})
	}
	if err != nil {
		return rollback(tx, err)
	}
	if err := t.finish(tx); err != nil {
		return err
	}
	tx, err = t.db.Begin(true)
	if err != nil {
		return err
	}
	// If the empty commit's last sync has failed, finish has confirmed it with another commit. A page that the first one
	// took and the second one freed would pass both checks, although the older meta page reaches it.
	if tx.ID() != commitID+1 {
		return rollback(tx, errCommitRepeated)
	}
	return rollback(tx, t.overwriteStillFree(tx, pages))
}

// takeFreePages takes one step's pages off the list, and returns those that are free. The first step makes the list.
func (t *Table) takeFreePages(tx *bbolt.Tx) ([]int, error) {
	free, err := t.db.freePages(tx)
	if err != nil {
		return nil, err
	}
	if len(t.toScrub) == 0 {
		t.toScrub = free.sorted()
		t.stale = false // later writes are left for the next Scrub
	}
	n := min(len(t.toScrub), scrubBytes/t.db.Info().PageSize)
	pages := free.among(t.toScrub[:n])
	t.toScrub = t.toScrub[n:]
	return pages, nil
}

// overwriteStillFree is the half of a step that follows its empty commit.
func (t *Table) overwriteStillFree(tx *bbolt.Tx, pages []int) error {
	t.awaitReaders()
	if t.copies.Load() > 0 { // a backup may be reading pages that are now free
		return errCopying
	}
	free, err := t.db.freePages(tx)
	if err != nil {
		return err
	}
	changed, err := t.overwrite(tx, free.among(pages))
	if err != nil || !changed {
		return err
	}
	return t.db.Sync()
}

// awaitReaders waits for the reads in progress to end.
func (t *Table) awaitReaders() {
	t.reading.Lock()
	defer t.reading.Unlock()
}

// overwrite zeroes pages, skipping those that are already zero.
func (t *Table) overwrite(tx *bbolt.Tx, pages []int) (changed bool, _ error) {
	size := t.db.Info().PageSize
	zero := make([]byte, size)
	buf := make([]byte, size)
	for _, id := range pages {
		at := int64(id) * int64(size)
		if _, err := t.db.file.ReadAt(buf, at); err != nil {
			return changed, err
		}
		if bytes.Equal(buf, zero) {
			continue
		}
		if p, err := tx.Page(id); err != nil || (p != nil && p.Type != "free") {
			return changed, cmp.Or(err, errFreeList)
		}
		changed = true
		if _, err := t.db.file.WriteAt(zero, at); err != nil {
			return changed, err
		}
	}
	return changed, nil
}
