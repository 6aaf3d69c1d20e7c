package inbox

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"time"
)

// A notification with RequirePush succeeds only on evidence that it has reached each phone. That is the phone's
// receipt, or the tag of its message in a state from the relay. The absence of a failure is no evidence, because the
// push may still wait in a queue. Only with a relay that does not track messages is the outcome inferred.

// The pause between two queries about such a notification grows with its age, within these bounds.
const (
	minRecheck = 2 * time.Second
	maxRecheck = 30 * time.Second
)

func (t *target) needsEvidence() bool { return t.call.note != nil && t.call.options.RequirePush }

// tagFor returns the tag of a stored message that leaves, or 0 if the relay is not to track it.
func (m *Machine) tagFor(msg *Message) uint64 {
	i := slices.IndexFunc(msg.targets, (*target).needsEvidence)
	if i < 0 || !m.link.Tracks || msg.Urgency == UrgencyNone {
		return 0
	}
	// Other processes may share the identity, so a counter would not be unique.
	sum := sha256.Sum256(fmt.Append(nil, m.cfg.RunID, " ", msg.targets[i].call.note.id))
	return binary.BigEndian.Uint64(sum[:]) | 1
}

// isTracked reports whether the relay will name the target's message once that has reached the phone.
func (t *target) isTracked() bool {
	return t.needsEvidence() && t.message != nil && t.message.Tag != 0
}

// settleReached settles the targets whose messages a report names as pushed or acknowledged.
func (m *Machine) settleReached(p *phone, r Report) {
	for t := range m.targetsOf(p) {
		if t.isTracked() && slices.Contains(r.Reached[p.key], t.message.Tag) {
			m.settle(t, false)
		}
	}
}

// awaitsEvidence reports whether a target stays unsettled after a query that has not named its message.
func (m *Machine) awaitsEvidence(t *target) bool {
	s := t.phone.state
	switch {
	case !t.needsEvidence():
		return false
	case t.isTracked():
		return s.Push == "" || !m.pushFailedDuring(t)
	case s.Push != "" && (!s.Online || m.pushFailedDuring(t)):
		return false
	case t.push == pushPossible:
		return false
	}
	// No push was reported. The phone can have the message only if it has been connected and sends no receipts.
	wasConnected := s.Online || !s.LastContact.Add(m.clockOffset).Before(t.call.began)
	return !wasConnected || t.phone.has(featureNotes)
}

// pushFailedDuring reports whether a push to the target's phone has failed since its call began.
func (m *Machine) pushFailedDuring(t *target) bool {
	return t.phone.state.FailedAt.Add(m.clockOffset).After(t.call.began)
}

// notePossiblePush records that any message under way to a phone may have been pushed.
func (m *Machine) notePossiblePush(p *phone) {
	for t := range m.targetsOf(p) {
		if t.message != nil {
			t.push.markPossible()
		}
	}
}

func (t *target) recheckLater(now time.Time) {
	pause := now.Sub(t.call.began) / 4
	t.checkAt = now.Add(min(max(pause, minRecheck), maxRecheck))
}
