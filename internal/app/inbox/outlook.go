package inbox

import (
	"slices"
	"time"
)

// Outlook says whether a queued notification rings, for a caller that can spare a moment after [Service.Queue].
type Outlook struct {
	// Pending says that the relay has yet to store a queued notification, or to report a push to a chosen phone.
	Pending bool
	// Lost has a warning for each chosen phone that the relay has forgotten, or whose push subscription has ended. A
	// phone that never had a subscription is left out, because its owner may keep the app open instead.
	Lost []Warning
	// AllLost says that no other phone is chosen.
	AllLost bool
}

// Outlook describes the chosen phones, or all if none is chosen. It is current after a call of Check.
func (m *Machine) Outlook(now time.Time, chosen []Key) Outlook {
	o := Outlook{Pending: slices.ContainsFunc(m.queued(), (*Call).awaitsRelay), AllLost: true}
	for _, p := range m.phones {
		if len(chosen) > 0 && !slices.Contains(chosen, p.key) {
			continue
		}
		if p.knownUnreachable() && (p.state.Push == UnknownToRelay || p.state.Push == SubscriptionGone) {
			o.Lost = append(o.Lost, Warning{Problem: p.state.Push, Phone: p.key, Reason: p.state.Reason})
			continue
		}
		o.AllLost = false
		o.Pending = o.Pending || m.awaitsPushReport(now, p)
	}
	return o
}

// awaitsRelay reports whether the relay has yet to store a notification for a phone that it has not forgotten.
func (c *Call) awaitsRelay() bool {
	return c.any(func(t *target) bool {
		isForgotten := t.phone.fresh && t.phone.state.Push == UnknownToRelay
		return !t.stored() && !isForgotten
	})
}

// awaitsPushReport reports whether a push to the phone is under way. The relay learns that a subscription has ended only
// from such a push.
func (m *Machine) awaitsPushReport(now time.Time, p *phone) bool {
	p.forgetOldPushes(now)
	return m.link.Reports && len(p.unreported) > 0 && !p.knownOnline() && !p.knownUnreachable()
}

// Outlook is [Machine.Outlook].
func (s *Service) Outlook(chosen []Key) Outlook {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.machine.Outlook(time.Now(), chosen)
}
