package daemon

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"blindpost/internal/inbox"
	"blindpost/shared/client/skald"
)

// When a phone is replaced, its alarms are carried over: they are set again for the new phone. This file decides when
// that happens, and [inbox.Service.CarryAlarms] does it.

const (
	// carryOverWait is how long a command that has changed the phones waits for the alarms to be carried over.
	carryOverWait = 5 * time.Second
	// carryOverPending is stored as config.AlarmPhonesDigest to force a carry-over. It equals no real digest.
	carryOverPending = "pending"
)

// carryAlarmsInBackground carries the alarms over whenever the phones may have changed, until ctx ends. It also runs
// with each new connection, to finish what an outage or a crash has interrupted, or what v0.4.0 has left undone.
func (s *server) carryAlarmsInBackground(ctx context.Context, n *session) {
	for {
		select {
		case <-n.inbox.CarryOverRequests():
		case <-ctx.Done():
			return
		}
		if !n.skald.Agent().Acknowledged() { // the next connection makes another request
			continue
		}
		if err := s.carryAlarms(ctx, n, inbox.Options{}); err != nil && ctx.Err() == nil {
			slog.Warn("failed to transfer the alarms to the current phones", "error", s.alarmFailure(err))
		}
	}
}

// carryAlarmsSoon carries the alarms over after a command has paired or removed a phone. It waits for carryOverWait at
// most, and leaves the rest to the background. A new phone gets alarms only once its app has announced its features.
func (s *server) carryAlarmsSoon(ctx context.Context, n *session) {
	defer n.inbox.RequestCarryOver()
	ctx, cancel := context.WithTimeout(ctx, carryOverWait)
	defer cancel()
	if n.skald.Agent().Acknowledged() {
		_ = s.carryAlarms(ctx, n, inbox.Options{}) // carryAlarmsInBackground tries again, and logs a failure
	}
}

// carryAlarms carries the alarms over if that may be needed, and records for which phones it has done so.
func (s *server) carryAlarms(ctx context.Context, n *session, o inbox.Options) error {
	pairingsBefore := n.sameKeyPairings.Load()
	digest := n.inbox.AlarmPhonesDigest()
	if !s.mayNeedCarryOver(n, digest) {
		return nil
	}
	if err := n.inbox.CarryAlarms(ctx, o); err != nil && !errors.Is(err, inbox.ErrRelayLacksAlarms) {
		return err
	}
	return s.changeConfig(func(c *config) {
		if n.sameKeyPairings.Load() == pairingsBefore { // otherwise a phone has lost its copies meanwhile
			c.AlarmPhonesDigest = digest
		}
	})
}

// mayNeedCarryOver reports, without asking the relay, whether an alarm may lack a phone. digest is that of the
// present phones.
func (s *server) mayNeedCarryOver(n *session, digest string) bool {
	if s.place.secret != nil {
		return false // a secret's list of phones may be out of date, so the state that was exported does the work
	}
	s.mu.Lock()
	lastDigest := s.config.AlarmPhonesDigest
	s.mu.Unlock()
	if lastDigest != "" {
		return digest != lastDigest
	}
	wasRemoved := func(p skald.Peer) bool { return p.Status == skald.StatusRevoked }
	return slices.ContainsFunc(n.skald.Agent().Peers(), wasRemoved)
}

// restoreAlarmCopies forces a carry-over after a phone has paired again with its old key. The relay has deleted that
// phone's copies of the alarms, but the digest of the phones has not changed.
func (s *server) restoreAlarmCopies(n *session) {
	n.sameKeyPairings.Add(1)
	if err := s.changeConfig(func(c *config) { c.AlarmPhonesDigest = carryOverPending }); err != nil {
		slog.Warn("a phone that has paired again gets each alarm only with its next check-in", "error", err)
	}
	n.inbox.RequestCarryOver()
}
