package inbox

import (
	"slices"
	"time"
)

// Outlook says whether a queued notification rings, for a caller that can spare a moment after [Service.Queue].
type Outlook struct {
	// Pending says that the relay has yet to store a queued notification, or to report a push to a chosen phone.
	Pending bool
	// Lost has a warning for each chosen phone that is known not to ring. A phone that never had a subscription is named
	// only if no chosen phone had one, because its owner may keep the app open instead.
	Lost []Warning
	// AllLost says that no other phone is chosen.
	AllLost bool
}

// Outlook describes the chosen phones, or all if none is chosen. It is current after a call of Check.
func (m *Machine) Outlook(now time.Time, chosen []Key) Outlook {
	o := Outlook{Pending: slices.ContainsFunc(m.queued(), (*Call).awaitsRelay)}
	phones := 0
	var unsubscribed []Warning
	for _, p := range m.phones {
		if len(chosen) > 0 && !slices.Contains(chosen, p.key) {
			continue
		}
		phones++
		o.Pending = o.Pending || m.awaitsPushReport(now, p)
		if w := m.whySilent(p); w.Problem == NoSubscription {
			unsubscribed = append(unsubscribed, w)
		} else if w.Problem != "" {
			o.Lost = append(o.Lost, w)
		}
	}
	if len(unsubscribed) == phones {
		o.Lost = unsubscribed
	}
	o.AllLost = len(o.Lost) == phones
	return o
}

// whySilent returns the warning that a waiting caller would get of a phone, by the relay's latest report or refusal. It
// is zero if nothing is known against the phone.
func (m *Machine) whySilent(p *phone) Warning {
	if p.refusedTries > 0 { // the relay has stored nothing for it since the refusal
		for t := range m.targetsOf(p) {
			if t.lastRefusal.Problem != "" {
				return t.lastRefusal
			}
		}
	}
	if p.fresh && !p.state.Online && p.state.Push != "" {
		return Warning{Problem: p.state.Push, Phone: p.key, Reason: p.state.Reason}
	}
	return Warning{}
}

// awaitsRelay reports whether the relay has yet to store or refuse a notification for a phone that it has not forgotten.
func (c *Call) awaitsRelay() bool {
	return c.any(func(t *target) bool {
		isForgotten := t.phone.fresh && t.phone.state.Push == UnknownToRelay
		return !t.stored() && !isForgotten && t.lastRefusal.Problem == ""
	})
}

// awaitsPushReport reports whether a push to the phone is under way. The relay learns that a subscription has ended only
// from such a push.
func (m *Machine) awaitsPushReport(now time.Time, p *phone) bool {
	p.forgetOldPushes(now)
	return m.link.Reports && len(p.unreported) > 0 && !p.knownOnline() && !p.knownUnreachable() && p.refusedTries == 0
}

// Outlook is [Machine.Outlook].
func (s *Service) Outlook(chosen []Key) Outlook {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.machine.Outlook(time.Now(), chosen)
}
