// Package limit keeps one client from using up shared resources: connections per minute (Counters),
// CPU (Throttle), storage (Storage) and the spending brake's allowance (Offenders). The rate limits of one
// connection are in core.Conns.
package limit

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"blindpost/internal/util/clock"
	"blindpost/internal/util/memo"
	"blindpost/internal/util/rate"
	"blindpost/internal/util/sometimes"
	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
	"blindpost/shared/table"
)

// Partition is the prefix of the partitions of counters. They may live in a table that forgets them
// on restart.
const Partition = "ip/"

const attrCount = "n"

// Counters are fixed-window rate limits in the table, so all processes share them.
type Counters struct {
	env *core.Env
	// ends caches the end times of the windows that this process has seen. It only decides which
	// write is tried first, because DynamoDB also charges for a failed write.
	ends memo.Map[time.Time]
}

// maxEnds can be small, because only the addresses that connect often matter.
const maxEnds = 1024

// NewCounters makes Counters.
func NewCounters(env *core.Env) *Counters {
	return &Counters{env: env, ends: memo.Map[time.Time]{Max: maxEnds}}
}

// AddressKey names the counter of an address; see [gateway.Subscriber].
func AddressKey(ip netip.Addr) string {
	p := gateway.Subscriber(ip)
	if p.IsSingleIP() {
		return p.Addr().String()
	}
	return p.String()
}

// AddressCounter is the key of the counter of an address.
func AddressCounter(ip netip.Addr) table.Key { return counterKey(AddressKey(ip)) }

// KnownCounter is the key of the counter of a peer that has shown a token to a protocol.
func KnownCounter(dialect, who string) table.Key { return counterKey(dialect + "/" + who) }

func counterKey(of string) table.Key { return table.Key{Partition: Partition + of, Sort: attrCount} }

// TakeAddress counts a new connection from an address, or an HTTP request that is limited like one,
// and reports whether it is within the limits.
func (c *Counters) TakeAddress(ctx context.Context, ip netip.Addr) (bool, error) {
	lim := c.env.Limits()
	if lim.ConnectionsPerIP > 0 {
		if ok, err := c.Take(ctx, AddressCounter(ip), lim.ConnectionsPerIP); err != nil || !ok {
			return false, err
		}
	}
	if site := gateway.Site(ip); lim.ConnectionsPerSite > 0 && site.IsValid() {
		return c.Take(ctx, counterKey(site.String()), lim.ConnectionsPerSite)
	}
	return true, nil
}

// Take counts one event in the item at key, and reports whether it is within the limit. The window
// is the life of the item: it begins with the first event and lasts a minute.
func (c *Counters) Take(ctx context.Context, key table.Key, limit int64) (bool, error) {
	mayBeRunning := c.env.Now().Before(c.ends.Get(key.Partition))
	for range c.env.Retry.Attempts(ctx) {
		if !mayBeRunning {
			err := c.begin(ctx, key)
			if err == nil {
				return true, nil
			}
			if !sometimes.True(errors.Is(err, table.ErrCondition), "relay: another handler began the window") {
				return false, fmt.Errorf("count against a rate limit: %w", err)
			}
		}
		mayBeRunning = false
		old, err := c.env.Table.Write(ctx, table.Op{
			Action: table.Update, Key: key,
			Conds: []table.Cond{table.IfExists()},
			Add:   map[string]int64{attrCount: 1},
		})
		if err == nil {
			c.ends.Put(key.Partition, old.Expires)
			if old.Attrs[attrCount].Num() < limit {
				return true, nil
			}
			// The table may round the end up by a second. An end later than that was written before
			// the clock was set back.
			now := c.env.Now()
			if clock.Bounded(old.Expires, now, rate.Length+2*time.Second).After(now) {
				return false, nil
			}
			_, err = c.env.Table.Write(ctx, table.Op{Action: table.Delete, Key: key})
		}
		if err != nil && !sometimes.True(errors.Is(err, table.ErrCondition), "relay: a window has ended") {
			return false, fmt.Errorf("count against a rate limit: %w", err)
		}
	}
	return false, fmt.Errorf("count against a rate limit: %w", table.ErrBusy)
}

// begin starts a window with its first event.
func (c *Counters) begin(ctx context.Context, key table.Key) error {
	end := c.env.Now().Add(rate.Length)
	_, err := c.env.Table.Write(ctx, table.Op{
		Action: table.Put, Key: key,
		Conds:   []table.Cond{table.IfAbsent()},
		Set:     table.Attrs{attrCount: table.Number(1)},
		Expires: end,
	})
	if err == nil {
		c.ends.Put(key.Partition, end)
	}
	return err
}

// Count returns how many events the current window of the counter at key has had.
func (c *Counters) Count(ctx context.Context, key table.Key) (int64, error) {
	counter, _, err := c.env.Find(ctx, key, "a counter")
	return counter.Attrs[attrCount].Num(), err
}
