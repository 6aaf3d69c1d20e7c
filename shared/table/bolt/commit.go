package bolt

import (
	"errors"
	"fmt"
	"time"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"blindpost/shared/table"
)

// Bounds of one commit, so that its first caller waits only a short time: a batch of this
// size takes about 10 ms.
const (
	maxBatchWrites = 2048
	maxBatchBytes  = 8 << 20
)

// run is the writer. It commits what is queued, batch after batch, and waits when the
// queue is empty.
func (t *Table) run() {
	defer close(t.done)
	var pending []*request
	for {
		if len(pending) == 0 {
			var open bool
			pending, open = t.takeQueue()
			if !open {
				break
			}
			if len(pending) == 0 {
				<-t.wake
				continue
			}
		}
		if t.abandoned() {
			answer(pending, ErrClosed)
			pending = pending[:0]
			continue
		}
		n := batchLength(pending)
		t.commitBatch(pending[:n])
		pending = pending[n:]
	}
	t.scrubAtEnd()
	t.ended.Store(true)
	if err := t.db.Close(); err != nil {
		t.closeErr = fmt.Errorf("failed to close the table: %w", err)
	}
}

// takeQueue takes the whole queue; open is false when the table is closed and the queue
// is empty.
func (t *Table) takeQueue() (pending []*request, open bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.queue) == 0 {
		return nil, !t.closed
	}
	pending = t.queue
	clear(t.spare)
	t.queue = t.spare[:0]
	t.spare = pending
	return pending, true
}

func (t *Table) abandoned() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.abandon
}

// batchLength returns how many of the pending requests go into the next commit. A scrub request, which overwrites
// free pages or compacts the file, always runs alone.
func batchLength(pending []*request) int {
	writes := 0
	size := 0
	for i, r := range pending {
		writes += len(r.writes) + r.sweep
		size += r.size
		if i > 0 && (writes > maxBatchWrites || size > maxBatchBytes || r.scrub) {
			return i
		}
		if r.scrub {
			return 1
		}
	}
	return len(pending)
}

// answer completes each request that is still queued with the error err.
func answer(requests []*request, err error) {
	for _, r := range requests {
		if r.state.CompareAndSwap(stateQueued, stateTaken) {
			r.err = err
			r.done <- struct{}{}
		}
	}
}

// commitBatch carries out a batch in one transaction of the file and answers it. It skips
// requests that were withdrawn meanwhile.
func (t *Table) commitBatch(batch []*request) {
	t.applySizeLimit()
	taken := batch[:0]
	for _, r := range batch {
		if r.state.CompareAndSwap(stateQueued, stateTaken) && !t.rejectIfTooLarge(r) {
			taken = append(taken, r)
		}
	}
	if len(taken) == 0 {
		return
	}
	err := t.execute(taken)
	if isFull(err) {
		t.retrySeparately(taken)
		return
	}
	if err != nil {
		refuse(taken, fmt.Errorf("failed to commit: %w", err))
	}
	for _, r := range taken {
		r.done <- struct{}{}
	}
}

// refuse sets err as the result of requests that have changed nothing.
func refuse(batch []*request, err error) {
	for _, r := range batch {
		r.err = err
		r.old = nil
		r.swept = 0
		r.more = false
	}
}

// execute runs a batch. It returns an error if the whole batch failed; the error of a single
// request is stored in that request.
func (t *Table) execute(batch []*request) error {
	if batch[0].compact {
		return t.compact()
	}
	if batch[0].scrub {
		batch[0].joined = len(t.toScrub) > 0
		var err error
		batch[0].more, err = t.scrubStep()
		return err
	}
	err := t.transact(batch)
	if err != nil && !isFull(err) {
		t.failedCommits.Add(1)
	}
	t.updateUsage(err == nil)
	for key, enc := range t.touched {
		if err != nil {
			enc = nil
		}
		t.cache.settle(key, enc)
	}
	clear(t.touched)
	return err
}

// FailedCommits counts the batches of writes that have failed since Open, as on a full disk. A write that
// Options.MaxBytes or its own condition refuses does not count.
func (t *Table) FailedCommits() int64 { return t.failedCommits.Load() }

func (t *Table) transact(batch []*request) error {
	if t.broken {
		return ErrBroken
	}
	tx, err := t.db.Begin(true)
	if err != nil {
		return err
	}
	b := buckets{items: tx.Bucket(bucketItems), expiry: tx.Bucket(bucketExpiry), cache: t.cache, touched: t.touched, room: &t.room}
	// Expiry keys mostly arrive in ascending order, so these pages are rarely split and can be filled.
	b.expiry.FillPercent = 0.9
	for _, r := range batch {
		now := t.now()
		if r.sweep > 0 {
			if r.sweepAt.Before(now) {
				now = r.sweepAt
			}
			r.swept, err = b.sweep(now, r.sweep)
		} else {
			err = b.request(r, now)
		}
		if err != nil {
			return rollback(tx, err)
		}
	}
	if !b.dirty {
		return rollback(tx, nil)
	}
	t.stale = true
	if err := t.finish(tx); err != nil {
		return err
	}
	t.commits.Add(1)
	return nil
}

// rollback ends a transaction, unless it has ended already, and returns the reason.
func rollback(tx *bbolt.Tx, reason error) error {
	if err := tx.Rollback(); err != nil && reason == nil && !errors.Is(err, bolterrors.ErrTxClosed) {
		return err
	}
	return reason
}

// buckets are the buckets of the transaction of a batch.
type buckets struct {
	items, expiry *bbolt.Bucket
	cache         *cache
	touched       map[string][]byte // see Table
	room          *room
	dirty         bool
	scratch       []byte
}

// touch records the new encoding of an item, or nil for a deletion. Reads of the key bypass the cache until
// execute updates it with cache.settle after the commit.
func (b *buckets) touch(key, enc []byte) {
	b.dirty = true
	b.cache.block(key)
	b.touched[string(key)] = enc
}

// request carries out all writes of a request or none, and sets its answer. It returns
// an error only if the file failed; the batch must stop then.
func (b *buckets) request(r *request, now time.Time) error {
	// The writes have different keys, so all can be evaluated before the first is
	// stored.
	for i := range r.writes {
		w := &r.writes[i]
		w.stored = b.items.Get(w.key)
		if err := w.evaluate(now); err != nil {
			r.err = table.AtOp(err, i)
			return nil
		}
	}
	if r.wantOld {
		r.old = liveCopy(r.writes[0].stored, now)
	}
	for i := range r.writes {
		if err := b.store(&r.writes[i]); err != nil {
			return err
		}
	}
	return nil
}

// evaluate computes the new item of a write from the stored one.
func (w *write) evaluate(now time.Time) (err error) {
	if w.prepared.Action() == table.Check {
		return table.CheckEncoded(&w.prepared, w.stored, now)
	}
	w.next, err = table.ApplyEncoded(&w.prepared, w.stored, now, nil)
	return err
}

// store writes the outcome of a write and keeps the expiry index in step.
func (b *buckets) store(w *write) error {
	if w.prepared.Action() == table.Check || (w.stored == nil && len(w.next) == 0) {
		return nil
	}
	oldExpiry := expiryOf(w.stored)
	newExpiry := expiryOf(w.next)
	b.touch(w.key, w.next)
	b.room.grow(w.key, itemSize(w.key, w.next)-itemSize(w.key, w.stored))
	if len(w.next) == 0 {
		if err := b.items.Delete(w.key); err != nil {
			return err
		}
	} else if err := b.items.Put(w.key, w.next); err != nil {
		return err
	}
	if oldExpiry.Equal(newExpiry) {
		return nil
	}
	if !oldExpiry.IsZero() {
		b.scratch = appendExpiryKey(b.scratch[:0], oldExpiry, w.key)
		if err := b.expiry.Delete(b.scratch); err != nil {
			return err
		}
	}
	if !newExpiry.IsZero() {
		b.scratch = appendExpiryKey(b.scratch[:0], newExpiry, w.key)
		return b.expiry.Put(b.scratch, nil) // Put copies the key
	}
	return nil
}

// expiryOf is the expiry of an encoding, the zero time for none. An encoding that cannot
// be decoded has no entry in the index.
func expiryOf(enc []byte) time.Time {
	expires, _ := table.DecodeExpires(enc) // zero with an error
	return expires
}

// liveCopy copies an encoding, or returns nil when the item is absent.
func liveCopy(enc []byte, now time.Time) []byte {
	if len(enc) == 0 || table.Expired(enc, now) {
		return nil
	}
	return append([]byte(nil), enc...)
}
