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

// timeSlack is how far a saved time may be off. Each snapshot derives its times from the clock anew.
const timeSlack = time.Second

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
	key() string
	// since returns the entry without the text that old already has, and whether the two differ.
	since(old T) (_ T, differs bool)
	// over restores from old what since has left out.
	over(old T) T
}

// diff returns the new or changed entries, and the keys of the removed ones. To preserve the order, an entry that has
// moved is removed and added again.
func diff[T entry[T]](old, next []T) (put []T, ended []string) {
	for _, e := range old {
		if len(next) == 0 || next[0].key() != e.key() {
			ended = append(ended, e.key())
			continue
		}
		if changed, differs := next[0].since(e); differs {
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
			list[i] = e.over(list[i])
		} else {
			list = append(list, e)
		}
	}
	return list
}

func (n savedNote) key() string { return n.ID }

func (n savedNote) since(old savedNote) (savedNote, bool) {
	if n.Notification != old.Notification {
		return n, true
	}
	if n.Created.Sub(old.Created).Abs() < timeSlack {
		n.Created = old.Created
	}
	if maps.Equal(n.Numbers, old.Numbers) { // JSON turns an empty map into none
		n.Numbers = old.Numbers
	}
	differs := !reflect.DeepEqual(n, old)
	n.Notification = Notification{}
	return n, differs
}

func (n savedNote) over(old savedNote) savedNote {
	if n.Notification == (Notification{}) {
		n.Notification = old.Notification
	}
	return n
}

func (r savedReminder) key() string { return r.Phone + " " + r.Note.ID }

func (r savedReminder) since(old savedReminder) (savedReminder, bool) {
	if r.Next.Sub(old.Next).Abs() < timeSlack {
		r.Next = old.Next
	}
	return r, r != old
}

func (r savedReminder) over(savedReminder) savedReminder { return r }
