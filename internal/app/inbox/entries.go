package inbox

import "slices"

// Entry is one notification or one reminder of a [Change]. Each is stored with its own checksum, as JSON.
type Entry struct {
	Queued   *savedNote     `json:"queued,omitempty"`
	Reminder *savedReminder `json:"reminder,omitempty"`
}

// Split takes the entries out of a change.
func (c Change) Split() (rest Change, entries []Entry) {
	for _, n := range c.Queued {
		entries = append(entries, Entry{Queued: n})
	}
	for _, r := range c.Reminders {
		entries = append(entries, Entry{Reminder: &r})
	}
	c.Queued = nil
	c.Reminders = nil
	return c, entries
}

// Add puts back an entry that [Change.Split] has taken out.
func (c *Change) Add(e Entry) {
	if e.Queued != nil {
		c.Queued = append(c.Queued, e.Queued)
	}
	if e.Reminder != nil {
		c.Reminders = append(c.Reminders, *e.Reminder)
	}
}

// Salvaged returns the usable part of a snapshot that was read from a damaged file. It drops the notifications whose
// texts are lost. Sequence numbers are valid only with the id of their series, so if that id is lost, numbering restarts
// with the id newSeries.
func (s Snapshot) Salvaged(newSeries string) Snapshot {
	s.Queued = slices.DeleteFunc(slices.Clone(s.Queued), func(n *savedNote) bool {
		return n.Notification == Notification{} || n.ID == ""
	})
	if s.Series == "" {
		s.Series = newSeries
		s.Phones = nil
		for i, n := range s.Queued {
			unnumbered := *n
			unnumbered.Numbers = nil
			s.Queued[i] = &unnumbered
		}
	}
	return s
}
