package agentknock

import (
	"context"
	"errors"
)

// errFull says that a limit on what is stored seems to be reached.
var errFull = errors.New("a limit is reached")

// checkRates checks the rate limits for new exchanges, and returns the device's counters.
func (ex *exchanges) checkRates(ctx context.Context, h deviceKeys, m command, client *clientRecord) (usage, error) {
	now, lim := ex.core.Now(), ex.limits.Load()
	u, err := ex.store.loadUsage(ctx, h)
	if err != nil {
		return usage{}, err
	}
	ofClient, ofDevice := client.usage, u
	if wait := ofClient.begin(now, lim.ClientExchangesPerMinute); wait > 0 {
		return usage{}, &fault{codeRateLimited, "the client created too many new exchanges", wait}
	}
	wait := ofDevice.begin(now, lim.DeviceExchangesPerMinute)
	if p := m.pairing; p != nil && !ofDevice.Pairings.take(p.Address, p.Network, lim.DeviceExchangesPerMinute) {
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
	return over(u.Open, open, lim.DeviceOpenExchanges) || over(u.Bytes, bytes, lim.DeviceStoredBytes) || client != nil &&
		(over(client.Open, open, lim.ClientOpenExchanges) || over(client.Bytes, bytes, lim.ClientStoredBytes))
}

// over reports whether more does not fit below a limit; 0 is no limit.
func over(have, more, limit int64) bool { return limit > 0 && more > 0 && have+more > limit }
