package limit

import (
	"context"
	"errors"
	"net/netip"
	"runtime"

	"blindpost/internal/util/fair"
	"blindpost/shared/gateway"
)

// Throttle bounds concurrent signature checks, and other expensive work for unauthenticated clients,
// per IP address. A nil Throttle runs all work at once.
type Throttle struct {
	turns *fair.Turns[client]
	perIP int
}

// client identifies an address or, if known is set, one recognized peer at that address.
type client struct {
	at    netip.Prefix
	known string
}

// NewThrottle makes a Throttle that lets each address have perIP calls running or waiting; 0 is no
// limit.
func NewThrottle(perIP int) *Throttle {
	return &Throttle{fair.New[client](2 * runtime.GOMAXPROCS(0)), perIP}
}

// Do runs work when it is the turn of ip. It reports false, without running it, if the address is at
// its limit.
//
// A known peer then gets a limit of its own, so that an attacker behind the same address cannot lock
// it out. known names that peer, or returns ""; it may be nil.
func (t *Throttle) Do(ctx context.Context, ip netip.Addr, known func() (string, error), work func()) (bool, error) {
	if t == nil {
		work()
		return true, nil
	}
	c := client{at: gateway.Subscriber(ip)}
	limit := t.perIP
	if !ip.IsValid() {
		limit = 0
	}
	err := t.turns.Take(ctx, c, limit)
	if errors.Is(err, fair.ErrFull) && known != nil {
		if c.known, err = known(); err != nil || c.known == "" {
			return false, err
		}
		err = t.turns.Take(ctx, c, limit)
	}
	if errors.Is(err, fair.ErrFull) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	defer t.turns.Done(c)
	work()
	return true, nil
}
