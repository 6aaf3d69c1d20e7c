package agentknock

import (
	"context"
	"errors"
)

// errFull means that a storage limit is reached according to the counters, which may be too high.
var errFull = errors.New("a limit is reached")

// checkRates checks the rate limits for new exchanges, and returns the device's counters.
func (ex *exchanges) checkRates(ctx context.Context, keys deviceKeys, cmd command, client *clientRecord) (usage, error) {
	now := ex.deps.Now()
	lim := ex.limits.Load()
	u, err := ex.store.loadUsage(ctx, keys)
	if err != nil {
		return usage{}, err
	}
	// Count on copies. The stored counters change only when the exchange is committed.
	ofClient := client.usage
	ofDevice := u
	if wait := ofClient.countExchange(now, lim.ClientExchangesPerMinute); wait > 0 {
		return usage{}, &fault{codeRateLimited, "the client created too many new exchanges", wait}
	}
	wait := ofDevice.countExchange(now, lim.DeviceExchangesPerMinute)
	if p := cmd.pairing; p != nil && !ofDevice.Pairings.take(p.Address, p.Network, lim.DeviceExchangesPerMinute) {
		wait = ofDevice.Began.Left(now)
	}
	if wait > 0 {
		return usage{}, &fault{codeRateLimited, "the device was sent too many new exchanges", wait}
	}
	return u, nil
}

// atCapacity reports whether more exchanges or bytes would exceed a limit of the device or client.
func (ex *exchanges) atCapacity(u usage, client *clientRecord, open, bytes int64) bool {
	lim := ex.limits.Load()
	if exceeds(u.Open, open, lim.DeviceOpenExchanges) || exceeds(u.Bytes, bytes, lim.DeviceStoredBytes) {
		return true
	}
	if client == nil {
		return false
	}
	return exceeds(client.Open, open, lim.ClientOpenExchanges) || exceeds(client.Bytes, bytes, lim.ClientStoredBytes)
}

// exceeds reports whether adding more to have would exceed limit. A limit of 0 means no limit.
func exceeds(have, more, limit int64) bool { return limit > 0 && more > 0 && have+more > limit }
