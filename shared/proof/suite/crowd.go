package suite

import (
	"context"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
)

// Computer is a relay that computes in turns, see limit.Throttle.
type Computer interface {
	Compute(ctx context.Context, ip netip.Addr, known func() (string, error), work func()) (bool, error)
}

// Crowd has n strangers at each address ask a relay for what costs much. It lasts until next or
// end is called: next lets one of those end who have a turn, end all of them. It is for a
// synctest bubble.
func Crowd(t testing.TB, relay Computer, n int, addresses ...string) (next, end func()) {
	t.Helper()
	over := make(chan struct{})
	var all sync.WaitGroup
	for _, ip := range addresses {
		for range n {
			all.Go(func() {
				ok, err := relay.Compute(context.Background(), netip.MustParseAddr(ip), nil, func() { <-over })
				if !ok || err != nil {
					t.Errorf("one of the crowd at %s is refused: %v", ip, err)
				}
			})
		}
		synctest.Wait() // in this order
	}
	next = func() {
		over <- struct{}{}
		synctest.Wait()
	}
	return next, func() {
		close(over)
		all.Wait()
	}
}
