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
	seed uint64
	set  []lock
}

// lock is free at its zero value. It allocates only for those who wait.
type lock struct {
	mu      sync.Mutex
	held    bool
	waiting []chan struct{} // each is closed when the lock is its waiter's, in order
}

// New makes n locks. It takes a seed from random, so that an attacker cannot choose names that
// share a lock.
func New(n int, random io.Reader) *Set {
	l := &Set{set: make([]lock, n)}
	var seed [8]byte
	if _, err := io.ReadFull(random, seed[:]); err == nil {
		l.seed = binary.LittleEndian.Uint64(seed[:])
	}
	return l
}

// Held is a lock that the caller of Lock holds.
type Held struct{ *lock }

// Unlock lets the next one have the lock.
func (h Held) Unlock() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.waiting) == 0 {
		h.held, h.waiting = false, nil
		return
	}
	close(h.waiting[0])
	h.waiting = h.waiting[1:]
}

// Lock waits for the lock of a name, which has two parts, as long as ctx lasts.
func (l *Set) Lock(ctx context.Context, a, b string) (Held, error) {
	n := l.Named(a, b)
	if err := n.Lock(ctx); err != nil {
		return Held{}, err
	}
	return Held{n.k}, nil
}

// Named is the lock of one name, for a caller that takes it often.
type Named struct{ k *lock }

// Named finds the lock of a name.
func (l *Set) Named(a, b string) Named { return Named{&l.set[l.hash(a, b)%uint64(len(l.set))]} }

// Unlock lets the next one have the lock.
func (n Named) Unlock() { Held{n.k}.Unlock() }

// Lock waits for the lock as long as ctx lasts.
func (n Named) Lock(ctx context.Context) error {
	k := n.k
	k.mu.Lock()
	if !k.held {
		k.held = true
		k.mu.Unlock()
		return nil
	}
	turn := make(chan struct{})
	k.waiting = append(k.waiting, turn)
	k.mu.Unlock()
	select {
	case <-turn:
		return nil
	case <-ctx.Done():
	}
	k.mu.Lock()
	if i := slices.Index(k.waiting, turn); i >= 0 {
		k.waiting = slices.Delete(k.waiting, i, i+1)
		k.mu.Unlock()
		return ctx.Err()
	}
	k.mu.Unlock()
	n.Unlock() // it came too late
	return ctx.Err()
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
