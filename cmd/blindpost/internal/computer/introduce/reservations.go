package introduce

import (
	"context"
	"sync"
	"time"
)

// reservations locks hosts, the computers named by --ssh or --via, because a host can pair only one phone at a time.
// The zero value has all hosts free.
type reservations struct {
	mu sync.Mutex
	// reserved has the hosts that are in use, and ended has those that take no further part.
	reserved, ended map[*host]bool
	// released is closed and replaced when a host is released.
	released chan struct{}
}

// reserve reserves hosts for a phone, and returns them apart from those that are still busy with another phone.
// Hosts that take no further part are in neither list, and both are empty when ctx ends.
//
// A phone gets all its tokens at once, so a busy host costs it a second tap. reserve therefore waits for all hosts while
// the other phone makes progress. It settles for the free ones when none has been released for idleTimeout.
func (r *reservations) reserve(ctx context.Context, hosts []*host, idleTimeout time.Duration) (taken, busy []*host) {
	waitsForAll := true
	timer := time.NewTimer(idleTimeout)
	defer timer.Stop()
	for {
		taken, busy, released := r.tryReserve(hosts, waitsForAll)
		if released == nil {
			return taken, busy
		}
		select {
		case <-released:
			waitsForAll = true
			timer.Reset(idleTimeout)
		case <-timer.C:
			waitsForAll = false
		case <-ctx.Done():
			return nil, nil
		}
	}
}

// tryReserve either reserves the free hosts, or returns a channel on which to wait before the next attempt.
func (r *reservations) tryReserve(hosts []*host, needsAll bool) (taken, busy []*host, released <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.released == nil {
		r.reserved = map[*host]bool{}
		r.ended = map[*host]bool{}
		r.released = make(chan struct{})
	}
	for _, h := range hosts {
		if r.reserved[h] {
			busy = append(busy, h)
		} else if !r.ended[h] {
			taken = append(taken, h)
		}
	}
	if len(busy) > 0 && (needsAll || len(taken) == 0) {
		return nil, nil, r.released
	}
	for _, h := range taken {
		r.reserved[h] = true
	}
	return taken, busy, nil
}

func (r *reservations) release(hosts ...*host) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, h := range hosts {
		r.reserved[h] = false
		r.ended[h] = h.process == nil
		close(r.released)
		r.released = make(chan struct{})
	}
}
