package inbox

import (
	"bytes"
	"maps"
	"reflect"
	"slices"
	"time"
)

// Change is the difference between two values of [Snapshot], the inbox's saved state. It is appended to the outbox file
// as JSON, so that a save need not rewrite every waiting notification.
type Change struct {
	// Snapshot has only those of Queued and Reminders that are new or differ, and its other members whole. A
	// notification whose text is known comes without it.
	Snapshot
	EndedNotes     []string `json:"ended_notes,omitempty"`
	EndedReminders []string `json:"ended_reminders,omitempty"`
}

// timeTolerance is the difference below which two saved times count as equal. Each snapshot recomputes its times from
// the clock, so they vary slightly even if nothing has changed.
const timeTolerance = time.Second

func isSameTime(a, b time.Time) bool { return a.Sub(b).Abs() < timeTolerance }

// ChangeTo returns the change that [Snapshot.Apply] needs to turn s into next, and whether the two differ.
func (s Snapshot) ChangeTo(next Snapshot) (c Change, differs bool) {
	c.Snapshot = next
	c.Queued, c.EndedNotes = diff(s.Queued, next.Queued)
	c.Reminders, c.EndedReminders = diff(s.Reminders, next.Reminders)
	unchanged := Change{Snapshot: s}
	unchanged.Queued = nil
	unchanged.Reminders = nil
	return c, !bytes.Equal(encode(c), encode(unchanged))
}

// Apply returns the snapshot after a change, and leaves s as it is.
func (s Snapshot) Apply(c Change) Snapshot {
	next := c.Snapshot
	next.Queued = patch(s.Queued, c.Queued, c.EndedNotes)
	next.Reminders = patch(s.Reminders, c.Reminders, c.EndedReminders)
	return next
}

// entry is an element of a list in a snapshot.
type entry[T any] interface {
	comparable
	key() string
	// deltaFrom returns the entry without the text that old already has, and whether the two differ.
	deltaFrom(old T) (_ T, differs bool)
	// applyTo restores from old what deltaFrom has left out.
	applyTo(old T) T
}

// diff returns the new or changed entries, and the keys of the removed ones. To preserve the order, an entry that has
// moved is removed and added again.
func diff[T entry[T]](old, next []T) (put []T, ended []string) {
	for _, e := range old {
		if len(next) > 0 && next[0] == e {
			next = next[1:]
			continue
		}
		if len(next) == 0 || next[0].key() != e.key() {
			ended = append(ended, e.key())
			continue
		}
		if changed, differs := next[0].deltaFrom(e); differs {
			put = append(put, changed)
		}
		next = next[1:]
	}
	return append(put, next...), ended
}

func patch[T entry[T]](old, put []T, ended []string) []T {
	list := slices.DeleteFunc(slices.Clone(old), func(e T) bool { return slices.Contains(ended, e.key()) })
	for _, e := range put {
		if i := slices.IndexFunc(list, func(other T) bool { return other.key() == e.key() }); i >= 0 {
			list[i] = e.applyTo(list[i])
		} else {
			list = append(list, e)
		}
	}
	return list
}

func (n *savedNote) key() string { return n.ID }

func (n *savedNote) deltaFrom(old *savedNote) (*savedNote, bool) {
	if n.Notification != old.Notification {
		return n, true
	}
	delta := *n
	if isSameTime(n.Created, old.Created) {
		delta.Created = old.Created
	}
	if maps.Equal(n.Numbers, old.Numbers) { // JSON turns an empty map into none
		delta.Numbers = old.Numbers
	}
	differs := !reflect.DeepEqual(&delta, old)
	delta.Notification = Notification{}
	return &delta, differs
}

func (n *savedNote) applyTo(old *savedNote) *savedNote {
	whole := *n
	if n.Notification == (Notification{}) {
		whole.Notification = old.Notification
	}
	return &whole
}

func (r savedReminder) key() string { return r.Phone + " " + r.Note.ID }

func (r savedReminder) deltaFrom(old savedReminder) (savedReminder, bool) {
	if isSameTime(r.Next, old.Next) {
		r.Next = old.Next
	}
	return r, r != old
}

func (r savedReminder) applyTo(savedReminder) savedReminder { return r }
