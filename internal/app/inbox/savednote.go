package inbox

import (
	"encoding/json"
	"slices"
	"time"
)

// The outbox is saved after each new notification, so a save must do little for those that merely wait. A savedNote
// therefore never changes once it is made. Snapshots share it for as long as it describes its call, and
// [Snapshot.ChangeTo] skips it by its address.

// savedNote is a queued notification in a [Snapshot].
type savedNote struct {
	Notification Notification  `json:"notification,omitzero"`
	ID           string        `json:"id"`
	Created      time.Time     `json:"created"`
	Repeat       time.Duration `json:"repeat_ns,omitempty"`
	RepeatGroup  string        `json:"repeat_group,omitempty"`
	// Chosen is empty for all phones. Stored has those for which the relay has accepted it.
	Chosen []string `json:"chosen,omitempty"`
	Stored []string `json:"stored,omitempty"`
	// Numbers has its number for each phone to which it may have left.
	Numbers map[string]uint64 `json:"numbers,omitempty"`
}

// savedNotes has no nil.
type savedNotes []*savedNote

// UnmarshalJSON reads a null in a damaged file as an empty notification.
func (list *savedNotes) UnmarshalJSON(doc []byte) error {
	var notes []savedNote
	err := json.Unmarshal(doc, &notes)
	*list = nil
	for _, n := range notes {
		*list = append(*list, &n)
	}
	return err
}

// lastSaved is a call's savedNote in the latest snapshot, with the state of the targets from which it was made.
type lastSaved struct {
	note    *savedNote
	targets []savedTarget
}

// savedTarget is all that a savedNote says about a target.
type savedTarget struct {
	phone  *phone
	stored bool
	number uint64
}

func (t *target) saved() savedTarget {
	return savedTarget{phone: t.phone, stored: t.stored(), number: t.number}
}

// describes reports whether the savedNote is still right. It compares all that can change. A flag would be faster, but
// any code that forgot to set it would lose its change in a crash.
func (l *lastSaved) describes(c *Call, now time.Time) bool {
	n := l.note
	if n == nil || n.Notification != c.note.Notification || n.Repeat != c.repeatLeft() {
		return false
	}
	isSame := func(saved savedTarget, t *target) bool { return saved == t.saved() }
	return isSameTime(n.Created, c.created(now)) && slices.EqualFunc(l.targets, c.targets, isSame)
}

// repeatLeft is Options.Repeat until a person has opened the notification.
func (c *Call) repeatLeft() time.Duration {
	if c.note.opened {
		return 0
	}
	return c.options.Repeat
}

// saved returns a queued notification as a snapshot has it.
func (c *Call) saved(now time.Time) *savedNote {
	if last := &c.note.last; last.describes(c, now) {
		return last.note
	}
	n := &savedNote{Notification: c.note.Notification, ID: c.note.id, Created: c.created(now), Repeat: c.repeatLeft(), RepeatGroup: c.options.RepeatGroup}
	for _, key := range c.options.Phones {
		n.Chosen = append(n.Chosen, hexKey(key))
	}
	targets := make([]savedTarget, len(c.targets))
	for i, t := range c.targets {
		targets[i] = t.saved()
		if t.stored() {
			n.Stored = append(n.Stored, hexKey(t.phone.key))
		} else if t.number != 0 {
			if n.Numbers == nil {
				n.Numbers = map[string]uint64{}
			}
			n.Numbers[hexKey(t.phone.key)] = t.number
		}
	}
	c.note.last = lastSaved{note: n, targets: targets}
	return n
}
