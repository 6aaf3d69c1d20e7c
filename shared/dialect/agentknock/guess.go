package agentknock

import (
	"context"
	"time"

	"blindpost/shared/relay/core"
	"blindpost/shared/relay/limit"
	"blindpost/shared/table"
)

// The HTTP endpoints reveal whether a token is right, and whether a pairing address is taken, so they
// could be used to guess either. Such calls are rate-limited for each device, and for each IP address,
// where they share the limit on new connections.

// guesses describes a per-device rate limit: the sort key of its counter, and its limit.
type guesses struct {
	sort  string
	limit int64 // per minute
}

var (
	wrongTokens  = guesses{sort: "g/token", limit: 30}
	newAddresses = guesses{sort: "g/address", limit: 10}
)

// limitGuess counts a guess, and returns how long to wait if there are too many. m is nil for an unknown
// device.
func (api *httpAPI) limitGuess(c *call, m *core.Member, g guesses) (wait time.Duration, err error) {
	wait, err = api.limitIP(c)
	if err != nil || wait > 0 || m == nil {
		return wait, err
	}
	key := deviceKeys{c.device, m.Generation}.key(g.sort)
	within, err := api.deps.Counters.Take(c.Context(), key, g.limit)
	if err != nil || within {
		return 0, err
	}
	return api.windowLeft(c.Context(), key)
}

// limitIP counts a call against the rate limit of its IP address.
func (api *httpAPI) limitIP(c *call) (wait time.Duration, err error) {
	if api.remoteIP == nil {
		return 0, nil
	}
	ip := api.remoteIP(c.Request)
	if !ip.IsValid() {
		return 0, nil
	}
	within, err := api.deps.Counters.TakeAddress(c.Context(), ip)
	if err != nil || within {
		return 0, err
	}
	return api.windowLeft(c.Context(), limit.AddressCounter(ip))
}

// windowLeft returns the time until a counter's window ends, but at least a second.
func (api *httpAPI) windowLeft(ctx context.Context, key table.Key) (time.Duration, error) {
	it, ok, err := api.deps.Find(ctx, key, "a rate counter")
	if err != nil {
		return 0, err
	}
	if !ok {
		return time.Second, nil // it has just ended
	}
	return max(it.Expires.Sub(api.deps.Now()), time.Second), nil
}
