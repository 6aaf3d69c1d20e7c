package process

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
	"blindpost/internal/app/inbox"
	"blindpost/shared/client/skald"
)

// An alarm is a dead man's switch at the relay, which stores a copy of it for each phone. When a phone is replaced, its
// alarms are transferred: they are set again for the new phone. This file decides when that happens, and
// [inbox.Service.CarryAlarms] does it.

const (
	// transferWait is how long a command that has changed the phones waits for the alarms to be transferred.
	transferWait = 5 * time.Second
	// transferPending is stored as config.AlarmPhonesDigest to force a transfer. It equals no real digest.
	transferPending = "pending"
)

// transferAlarmsInBackground transfers the alarms whenever the phones may have changed, until ctx ends. It also runs
// with each new connection, to finish what an outage or a crash has interrupted.
func (s *server) transferAlarmsInBackground(ctx context.Context, sess *session) {
	for {
		select {
		case <-sess.inbox.CarryOverRequests():
		case <-ctx.Done():
			return
		}
		if !sess.skald.Agent().Acknowledged() { // the next connection makes another request
			continue
		}
		if err := s.transferAlarms(ctx, sess, inbox.Options{}); err != nil && ctx.Err() == nil {
			slog.Warn("failed to transfer the alarms to the current phones", "error", s.alarmFailure(err))
		}
	}
}

// tryTransferAlarms transfers the alarms after a command has paired or removed a phone. It waits for transferWait at
// most, and leaves the rest to the background. A new phone gets alarms only once its app has announced its features.
func (s *server) tryTransferAlarms(ctx context.Context, sess *session) {
	defer sess.inbox.RequestCarryOver()
	ctx, cancel := context.WithTimeout(ctx, transferWait)
	defer cancel()
	if sess.skald.Agent().Acknowledged() {
		_ = s.transferAlarms(ctx, sess, inbox.Options{}) // transferAlarmsInBackground tries again, and logs a failure
	}
}

// transferAlarms transfers the alarms if that may be needed, and records for which phones it has done so.
func (s *server) transferAlarms(ctx context.Context, sess *session, o inbox.Options) error {
	pairingsBefore := sess.sameKeyPairings.Load()
	digest := sess.inbox.AlarmPhonesDigest()
	if !s.mayNeedTransfer(sess, digest) {
		return nil
	}
	if err := sess.inbox.CarryAlarms(ctx, o); err != nil && !errors.Is(err, inbox.ErrRelayLacksAlarms) {
		return err
	}
	return s.changeConfig(func(c *statefile.Config) {
		if sess.sameKeyPairings.Load() == pairingsBefore { // otherwise a phone has lost its copies meanwhile
			c.AlarmPhonesDigest = digest
		}
	})
}

// mayNeedTransfer reports, without asking the relay, whether an alarm may lack a phone. digest is that of the
// present phones.
func (s *server) mayNeedTransfer(sess *session, digest string) bool {
	if s.place.IsSecret() {
		return false // a secret's list of phones may be out of date, so the state that was exported does the work
	}
	s.mu.Lock()
	lastDigest := s.config.AlarmPhonesDigest
	s.mu.Unlock()
	if lastDigest != "" {
		return digest != lastDigest
	}
	wasRemoved := func(p skald.Peer) bool { return p.Status == skald.StatusRevoked }
	return slices.ContainsFunc(sess.skald.Agent().Peers(), wasRemoved)
}

// restoreAlarmCopies forces a transfer after a phone has paired again with its old key. The relay has deleted that
// phone's copies of the alarms, but the digest of the phones has not changed.
func (s *server) restoreAlarmCopies(sess *session) {
	sess.sameKeyPairings.Add(1)
	if err := s.changeConfig(func(c *statefile.Config) { c.AlarmPhonesDigest = transferPending }); err != nil {
		slog.Warn("a phone that has paired again gets each alarm only with its next check-in", "error", err)
	}
	sess.inbox.RequestCarryOver()
}
