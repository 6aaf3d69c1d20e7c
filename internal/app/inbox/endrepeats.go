package inbox

import (
	"cmp"
	"time"
)

// A notification with Options.Repeat rings again until it is opened; a reminder tracks that for one phone. This file
// stops the repeats when a later notification on the same subject, such as "resolved", makes them obsolete.

// sequenceKey identifies the subject of a notification, and is "" if the caller has given none. Notifications with the
// same key reach a phone in order, and each ends the repeats of the earlier ones.
func (c *Call) sequenceKey() string { return cmp.Or(c.note.Replace, c.options.RepeatGroup) }

// isEndedBy reports whether t delivers a later notification on the reminder's subject to the same phone.
func (r *reminder) isEndedBy(t *target) bool {
	if r.key == "" || r.phone != t.phone || t.call.note == nil {
		return false
	}
	return t.call.sequenceKey() == r.key && t.call.note.id != r.note.ID
}

// endEarlierRepeats drops the reminders that t's notification supersedes. It is called only once the relay has accepted
// that notification, so a failed send leaves them ringing.
func (m *Machine) endEarlierRepeats(t *target) {
	m.dropReminders(func(r *reminder) bool { return r.isEndedBy(t) })
}

// hasWaitingSuccessor reports whether a notification that will end a reminder has yet to reach the relay.
func (m *Machine) hasWaitingSuccessor(r *reminder) bool {
	for t := range m.targetsOf(r.phone) {
		if t.result == nil && r.isEndedBy(t) {
			return true
		}
	}
	return false
}

// EndRepeats ends the repeats of the notifications with a RepeatGroup. Those that have yet to leave will ring once.
func (m *Machine) EndRepeats(group string) {
	if group == "" {
		return
	}
	m.dropReminders(func(r *reminder) bool { return r.key == group })
	for _, c := range m.calls {
		if c.options.RepeatGroup == group && c.options.Repeat != 0 {
			c.options.Repeat = 0
			m.out.Save = true
		}
	}
}

// EndRepeats is [Machine.EndRepeats].
func (s *Service) EndRepeats(group string) {
	s.Update(func(m *Machine, _ time.Time) { m.EndRepeats(group) })
}
