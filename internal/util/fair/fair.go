// Package fair provides a semaphore with fair queuing by key. A key that makes many requests delays
// itself, and not the others.
package fair

import (
	"context"
	"errors"
	"slices"
	"sync"
)

// ErrFull means that a key has reached its limit of held and waiting requests.
var ErrFull = errors.New("too many concurrent requests for one key")

// Turns is a semaphore whose permits are called turns. While all are held, waiters are served
// round-robin by key, and in arrival order within a key. So a new key waits only for the turns that
// are held, and for one turn of each other key.
type Turns[K comparable] struct {
	mu   sync.Mutex
	free int
	keys map[K]*key
	next []*key // the keys with waiters, in round-robin order
}

// key is the state of one key.
type key struct {
	n       int             // turns that are taken or waited for
	waiting []chan struct{} // each is closed when its waiter gets a turn
	listed  bool            // in next
}

// New returns a semaphore with the given number of turns.
func New[K comparable](turns int) *Turns[K] {
	return &Turns[K]{free: turns, keys: map[K]*key{}}
}

// Take waits for a turn for k, or until ctx is done. If k already has limit turns held or waited
// for, it returns ErrFull at once; 0 means no limit. After a successful Take the caller must call
// Done.
func (t *Turns[K]) Take(ctx context.Context, k K, limit int) error {
	t.mu.Lock()
	state := t.keys[k]
	if state == nil {
		state = &key{}
		t.keys[k] = state
	}
	if limit > 0 && state.n >= limit {
		t.mu.Unlock()
		return ErrFull
	}
	state.n++
	if t.free > 0 {
		t.free--
		t.mu.Unlock()
		return nil
	}
	turn := make(chan struct{})
	state.waiting = append(state.waiting, turn)
	t.listLocked(state)
	t.mu.Unlock()
	select {
	case <-turn:
		return nil
	case <-ctx.Done():
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if i := slices.Index(state.waiting, turn); i >= 0 {
		state.waiting = slices.Delete(state.waiting, i, i+1)
	} else {
		t.free++ // the turn was granted just as ctx ended, so pass it on
		t.passOnLocked()
	}
	t.leaveLocked(k)
	return ctx.Err()
}

// Done gives a turn of k back.
func (t *Turns[K]) Done(k K) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.leaveLocked(k)
	t.free++
	t.passOnLocked()
}

func (t *Turns[K]) leaveLocked(k K) {
	t.keys[k].n--
	if t.keys[k].n == 0 {
		delete(t.keys, k)
	}
}

func (t *Turns[K]) listLocked(k *key) {
	if !k.listed {
		k.listed = true
		t.next = append(t.next, k)
	}
}

// passOnLocked gives free turns to those who wait.
func (t *Turns[K]) passOnLocked() {
	for t.free > 0 && len(t.next) > 0 {
		k := t.next[0]
		t.next[0] = nil
		t.next = t.next[1:]
		k.listed = false
		if len(k.waiting) == 0 { // its waiters have given up
			continue
		}
		t.free--
		close(k.waiting[0])
		k.waiting = k.waiting[1:]
		if len(k.waiting) > 0 {
			t.listLocked(k)
		}
	}
}
