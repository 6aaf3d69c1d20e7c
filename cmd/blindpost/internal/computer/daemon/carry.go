package daemon

import (
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"slices"
	"time"

	"blindpost/internal/inbox"
	"blindpost/shared/client/skald"
)

// carryWait is how long a change of phones waits for the alarms to follow. After that they do so in the background.
const carryWait = 5 * time.Second

// followPhones carries the alarms over whenever the phones may have changed, and with each connection, until ctx ends.
// So it also finishes what an outage or a crash has interrupted, and what a process of v0.4.0 has not done.
func (s *server) followPhones(ctx context.Context, n *session) {
	for {
		select {
		case <-n.inbox.AlarmReviews():
		case <-ctx.Done():
			return
		}
		if !n.skald.Agent().Acknowledged() {
			continue
		}
		if err := s.carryAlarms(ctx, n, inbox.Options{}); err != nil && ctx.Err() == nil {
			slog.Warn("the alarms are not carried over to the present phones", "error", s.alarmFailure(err))
		}
	}
}

// carryAlarmsSoon is for a call that has changed the phones. A new phone gets alarms once it has named its features.
func (s *server) carryAlarmsSoon(ctx context.Context, n *session) {
	defer n.inbox.ReviewAlarms()
	ctx, cancel := context.WithTimeout(ctx, carryWait)
	defer cancel()
	if n.skald.Agent().Acknowledged() {
		_ = s.carryAlarms(ctx, n, inbox.Options{}) // followPhones tries again, and logs a failure
	}
}

// carryAlarms asks the relay only if a phone was ever removed, and the phones have changed since the last success.
// A secret has the phones of its export, so it leaves the alarms to the state that was exported.
func (s *server) carryAlarms(ctx context.Context, n *session, o inbox.Options) error {
	s.mu.Lock()
	last := s.config.AlarmsCarriedTo
	s.mu.Unlock()
	hasRemoved := slices.ContainsFunc(n.skald.Agent().Peers(), func(p skald.Peer) bool { return p.Status == skald.StatusRevoked })
	digest := n.inbox.AlarmPhonesDigest()
	if s.place.secret != nil || digest == last || (last == "" && !hasRemoved) {
		return nil
	}
	if err := n.inbox.CarryAlarms(ctx, o); err != nil && !errors.Is(err, inbox.ErrRelayLacksAlarms) {
		return err
	}
	return s.changeConfig(func(c *config) {
		if c.AlarmsCarriedTo == last { // otherwise a phone may have returned meanwhile
			c.AlarmsCarriedTo = digest
		}
	})
}

// phoneHasReturned is for a phone that has paired again with its old key. The digest does not show that, but the relay
// has dropped its copies.
func (s *server) phoneHasReturned(n *session) {
	if err := s.changeConfig(func(c *config) { c.AlarmsCarriedTo = rand.Text() }); err != nil {
		slog.Warn("a phone that has paired again gets each alarm only with its next check-in", "error", err)
	}
	n.inbox.ReviewAlarms()
}
