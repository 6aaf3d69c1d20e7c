// Package keylock has locks that are addressed by a name.
package keylock

import (
	"context"
	"encoding/binary"
	"io"
	"slices"
	"sync"
)

// Set is a fixed number of locks addressed by name. Two names may share a lock,
// so a handler that holds one must not take a second one of the same set. A caller that waits for a
// lock waits on a channel, so that it ends with the context and counts as waiting in a
// testing/synctest bubble.
type Set struct {
	seed, locks uint64
	shards      []shard
}

// maxShards bounds the memory of a Set. A lock uses memory of its own only while it is held.
const maxShards = 1024

// shard records which of its locks are held.
type shard struct {
	mu   sync.Mutex
	held []lock
}

type lock struct {
	number  uint64
	waiting []chan struct{} // in arrival order; each is closed when its waiter gets the lock
}

// find returns the index of a lock, -1 if it is free.
func (s *shard) find(number uint64) int {
	for i := range s.held {
		if s.held[i].number == number {
			return i
		}
	}
	return -1
}

// New makes n locks. It takes a seed from random, so that an attacker cannot choose names that
// share a lock.
func New(n int, random io.Reader) *Set {
	l := &Set{locks: uint64(n), shards: make([]shard, min(n, maxShards))}
	var seed [8]byte
	if _, err := io.ReadFull(random, seed[:]); err == nil {
		l.seed = binary.LittleEndian.Uint64(seed[:])
	}
	return l
}

// Held is a lock that the caller of Lock holds.
type Held struct{ named Named }

// Unlock releases the lock to the next waiter, if any.
func (h Held) Unlock() { h.named.Unlock() }

// Lock waits for the lock of the two-part name (a, b), or until ctx is done.
func (l *Set) Lock(ctx context.Context, a, b string) (Held, error) {
	n := l.Named(a, b)
	if err := n.Lock(ctx); err != nil {
		return Held{}, err
	}
	return Held{n}, nil
}

// Named is the lock of one name, for a caller that takes it often.
type Named struct {
	shard  *shard
	number uint64
}

// Named finds the lock of a name.
func (l *Set) Named(a, b string) Named {
	number := l.hash(a, b) % l.locks
	return Named{&l.shards[number%maxShards], number}
}

// Unlock releases the lock to the next waiter, if any.
func (n Named) Unlock() {
	s := n.shard
	s.mu.Lock()
	defer s.mu.Unlock()
	i := s.find(n.number)
	switch {
	case i < 0: // it is free already
	case len(s.held[i].waiting) == 0:
		s.held = slices.Delete(s.held, i, i+1)
	default:
		close(s.held[i].waiting[0])
		s.held[i].waiting = s.held[i].waiting[1:]
	}
}

// Lock waits for the lock, or until ctx is done.
func (n Named) Lock(ctx context.Context) error {
	s := n.shard
	s.mu.Lock()
	i := s.find(n.number)
	if i < 0 {
		s.held = append(s.held, lock{number: n.number})
		s.mu.Unlock()
		return nil
	}
	turn := make(chan struct{})
	s.held[i].waiting = append(s.held[i].waiting, turn)
	s.mu.Unlock()
	select {
	case <-turn:
		return nil
	case <-ctx.Done():
	}
	if !n.stopWaiting(turn) {
		n.Unlock() // the lock was granted just as ctx ended
	}
	return ctx.Err()
}

// stopWaiting removes a waiter from the queue. It reports false if the waiter has already been
// granted the lock. Either way somebody holds the lock, so find succeeds.
func (n Named) stopWaiting(turn chan struct{}) bool {
	n.shard.mu.Lock()
	defer n.shard.mu.Unlock()
	k := &n.shard.held[n.shard.find(n.number)]
	i := slices.Index(k.waiting, turn)
	if i >= 0 {
		k.waiting = slices.Delete(k.waiting, i, i+1)
	}
	return i >= 0
}

// hash is FNV-1a over the seed and both parts of a name.
func (l *Set) hash(a, b string) uint64 {
	const prime = 1099511628211
	h := 14695981039346656037 ^ l.seed
	for i := range len(a) {
		h = (h ^ uint64(a[i])) * prime
	}
	h *= prime // the end of a
	for i := range len(b) {
		h = (h ^ uint64(b[i])) * prime
	}
	return h ^ h>>32
}
