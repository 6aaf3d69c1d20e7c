package pipe

import (
	"context"
	"math"
	"net/http"
	"net/netip"
	"strconv"
	"time"

	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
	"blindpost/shared/relay/limit"
	"blindpost/shared/table"
)

// This file rate-limits the WebSocket upgrades of pipes. They have their own counters, so they never use up the budget
// of /v1/ws.
//
// The peer's identity is known only after the upgrade. So each upgrade counts against the usual limit of its address,
// and each that then authenticates as a member earns a credit that raises this limit by one for the same minute.
// Credits belong to the address, not to the member: anybody can create namespaces.

// memberFactor times the usual limit is the maximum number of credits per minute. By default that
// is 600 connections, or 300 pipes with both ends at one address. The iPhone app opens a pipe for
// each TCP connection of a web page.
const memberFactor = 20

// budget is the limit of an address or of an IPv6 site.
type budget struct {
	network netip.Prefix
	limit   int64
}

// budgets returns the budgets that apply to an address, the narrowest first.
func (d *Dialect) budgets(ip netip.Addr) (all []budget) {
	l := d.deps.Limits()
	if l.ConnectionsPerIP > 0 {
		all = append(all, budget{gateway.Subscriber(ip), l.ConnectionsPerIP})
	}
	if site := gateway.Site(ip); l.ConnectionsPerSite > 0 && site.IsValid() {
		all = append(all, budget{site, l.ConnectionsPerSite})
	}
	return all
}

// upgradeCounter returns the counter of a budget's upgrades, which expires at the end of its minute.
func (d *Dialect) upgradeCounter(b budget) table.Key {
	return limit.KnownCounter(d.Name(), b.network.String())
}

// creditCounter returns the counter of the credits of the current minute; false if none has begun.
func (d *Dialect) creditCounter(ctx context.Context, b budget) (table.Key, bool, error) {
	window, ok, err := d.deps.Find(ctx, d.upgradeCounter(b), "the pipe connections of an address")
	return limit.KnownCounter(d.Name(), b.network.String()+"/"+strconv.FormatInt(window.Expires.Unix(), 10)), ok, err
}

// allowance is the limit of a budget with its credits.
func (d *Dialect) allowance(ctx context.Context, b budget) (int64, error) {
	key, ok, err := d.creditCounter(ctx, b)
	if err != nil || !ok {
		return b.limit, err
	}
	earned, err := d.deps.Counters.Count(ctx, key)
	if earned/memberFactor >= b.limit {
		earned = memberFactor * b.limit
	}
	return b.limit + earned, err
}

// addCredit notes that a connection from an address has authenticated as a member.
func (d *Dialect) addCredit(ctx context.Context, ip netip.Addr) error {
	for _, b := range d.budgets(ip) {
		key, ok, err := d.creditCounter(ctx, b)
		if err == nil && ok {
			_, err = d.deps.Counters.Take(ctx, key, math.MaxInt64) // only counts; allowance caps the credits
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Precheck implements core.Gatekeeper. The upgrade of a pipe carries nothing to check.
func (d *Dialect) Precheck(gateway.ConnectEvent) (gateway.ConnectResult, bool) {
	return gateway.ConnectResult{}, true
}

// Known implements core.Gatekeeper. It returns the counter that the core charges for this upgrade, and that
// counter's limit. The core charges only one counter. So if the address's IPv6 site has a budget too, Known
// charges the address itself and returns the site's counter. An address over its limit does not count against
// its site.
func (d *Dialect) Known(ctx context.Context, e gateway.ConnectEvent) (table.Key, int64, error) {
	all := d.budgets(e.RemoteIP)
	for i, b := range all {
		allowed, err := d.allowance(ctx, b)
		if err != nil || i == len(all)-1 {
			return d.upgradeCounter(b), allowed, err
		}
		within, err := d.deps.Counters.Take(ctx, d.upgradeCounter(b), allowed)
		if err != nil || !within {
			return d.upgradeCounter(b), allowed, err
		}
	}
	return table.Key{}, 0, nil // the core has no limit for this address either
}

// RateLimited implements core.Gatekeeper.
func (d *Dialect) RateLimited(after time.Duration) gateway.ConnectResult {
	return core.Refuse(http.StatusTooManyRequests, "rate_limited", "too many new connections from this address", after)
}
