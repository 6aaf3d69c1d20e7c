package agentknock

import (
	"context"
	"errors"

	"blindpost/shared/gateway"
	"blindpost/shared/relay/limit"
	"blindpost/shared/settings"
)

// This file checks a new exchange or message against the limits on rates and on storage, to choose the error for its sender.
// The conditions in step_counters.go enforce the limits against concurrent handlers.

// errFull means that a storage limit is reached according to the counters, which may be too high.
// So applyOrRefuse recounts them and tries again, and refuses the message only once they are accurate.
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
		return usage{}, &fault{code: codeRateLimited, message: "the client created too many new exchanges", retryAfter: wait}
	}
	wait := ofDevice.countExchange(now, lim.DeviceExchangesPerMinute)
	// Anybody who knows the device's address can begin pairings, so they get only a share of its rate, usually a quarter.
	// A flood could use up that share and lock the owner out. So the first pairing of this minute from a network address
	// (newNetwork) still passes, until pairings take half of the rate. Their count restarts when the device changes its
	// address. See pairingRate in pairings.go.
	if p := cmd.pairing; p != nil {
		newNetwork := ofDevice.Pairings.count(p.Address, p.Network)
		if !ofDevice.Pairings.within(lim.DeviceExchangesPerMinute, newNetwork) {
			wait = ofDevice.Began.Left(now)
		}
	}
	if wait > 0 {
		return usage{}, &fault{code: codeRateLimited, message: "the device was sent too many new exchanges", retryAfter: wait}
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

// capacityFault converts an error that says that there is no room into a *fault. It returns any other error unchanged.
func (ex *exchanges) capacityFault(keys deviceKeys, err error) error {
	switch {
	case limit.IsFull(err):
		return &fault{code: codeCapacityExceeded, message: "the relay is out of storage space", retryAfter: capacityRetry}
	case errors.Is(err, errStoredQuota):
		return quotaFault(ex.deps.Quotas.Exceeded(keys.group(), settings.QuotaStored))
	case errors.Is(err, errFull):
		return &fault{code: codeCapacityExceeded, message: "too many exchanges or bytes are already waiting", retryAfter: capacityRetry}
	}
	return err
}

// ensureRoom returns an error unless there is room for what a step adds. u holds the device's counters, and conn is the
// sender's connection if that is a client. A pairing may evict another one (makeRoom). The error is then
// table.ErrCondition, so that the caller starts again.
func (ex *exchanges) ensureRoom(ctx context.Context, s *step, u usage, conn gateway.Conn) error {
	open, bytes := s.growth()
	// The device's response to a pairing counts only against the overall limit, not against the share of pairings.
	if s.isPairing() && s.kind != response {
		// makeRoom counts without a lock, so the write must fail if another handler stores something in between.
		s.usageBeforeMakeRoom = &u
		if err := ex.makeRoom(ctx, s.deviceKeys, s.after, open, bytes); err != nil {
			return err
		}
	}
	if ex.atCapacity(u, s.client, open, bytes) {
		return errFull
	}
	return ex.deps.Storage.AllowStore(ctx, s.group(), conn, int(bytes))
}
