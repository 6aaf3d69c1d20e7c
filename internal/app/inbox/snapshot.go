package inbox

import (
	"cmp"
	"encoding/hex"
	"slices"
	"time"
)

// Snapshot is what a machine keeps across restarts: the outbox, the reminders, and the numbers of notifications.
// Its JSON is stored, so its members must keep their names and their meanings. Phones are named by their keys in hex.
type Snapshot struct {
	// Series identifies the current run of sequence numbers, in which phones look for gaps to count lost notifications.
	Series    string                `json:"series"`
	Phones    map[string]savedPhone `json:"phones,omitempty"`
	Queued    savedNotes            `json:"queued,omitempty"`
	Reminders []savedReminder       `json:"reminders,omitempty"`
	Lost      Losses                `json:"lost,omitzero"`
	// Undecided has the ids of requests to which every answer is too late.
	Undecided []string `json:"undecided,omitempty"`
}

// HasWork reports whether anything is left to send.
func (s Snapshot) HasWork() bool { return len(s.Queued) > 0 || len(s.Reminders) > 0 }

type savedPhone struct {
	Number uint64   `json:"number,omitempty"`
	Muted  []string `json:"muted,omitempty"`
	Missed int      `json:"missed,omitempty"`

	Unconfirmed []unconfirmedNumber `json:"unconfirmed,omitempty"`
}

type savedReminder struct {
	Phone string        `json:"phone"`
	Note  sentNote      `json:"note"`
	Every time.Duration `json:"every_ns"`
	Next  time.Time     `json:"next"`
	Left  int           `json:"left"`
	// Key is the sequenceKey. v0.5.0 has stored none, so the Replace of the Note then stands for it.
	Key string `json:"key,omitempty"`
}

func hexKey(key Key) string { return hex.EncodeToString(key[:]) }

// Snapshot returns what has to be saved when [Output] says so. It shares nothing that the machine changes later.
func (m *Machine) Snapshot(now time.Time) Snapshot {
	s := Snapshot{Series: m.series, Phones: map[string]savedPhone{}, Lost: m.losses.at(now), Undecided: slices.Clone(m.undecided)}
	for _, p := range m.phones {
		s.Phones[hexKey(p.key)] = savedPhone{Number: p.number, Muted: p.muted, Missed: p.missed, Unconfirmed: slices.Clone(p.unconfirmed)}
	}
	s.Queued = slices.Grow(s.Queued, len(m.calls))
	for _, c := range m.calls {
		if c.options.Queue {
			s.Queued = append(s.Queued, c.saved(now))
		}
	}
	for _, r := range m.reminders {
		s.Reminders = append(s.Reminders, savedReminder{Phone: hexKey(r.phone.key), Note: r.note, Every: r.every, Next: r.next, Left: r.left, Key: r.key})
	}
	return s
}

// Restore continues from the snapshot of an earlier machine. SetPhones must have been called.
func (m *Machine) Restore(now time.Time, s Snapshot) {
	if s.Series == "" {
		return
	}
	m.series = s.Series
	m.losses = s.Lost
	m.undecided = append(slices.Clone(s.Undecided), m.undecided...)
	phones := map[string]*phone{}
	for _, p := range m.phones {
		phones[hexKey(p.key)] = p
		saved := s.Phones[hexKey(p.key)]
		p.number = saved.Number
		p.unconfirmed = slices.Clone(saved.Unconfirmed)
		p.muted = saved.Muted
		p.missed = saved.Missed
	}
	for _, n := range s.Queued {
		m.restoreNote(now, n)
	}
	for _, r := range s.Reminders {
		if p := phones[r.Phone]; p != nil {
			wait := min(r.Next.Sub(now), r.Every) // the clock may have been set back
			key := cmp.Or(r.Key, r.Note.Replace)
			m.reminders = append(m.reminders, &reminder{phone: p, note: r.Note, stream: streamOf(r.Note.Notification), every: r.Every, next: now.Add(wait), left: r.Left, key: key})
		}
	}
}

func (m *Machine) restoreNote(now time.Time, n *savedNote) {
	c := &Call{options: Options{Queue: true, Repeat: n.Repeat}, note: newNote(n.Notification, n.ID, n.Notification.Size())}
	c.options.RepeatGroup = n.RepeatGroup
	for _, name := range n.Chosen {
		var key Key
		decoded, _ := hex.DecodeString(name) // a damaged key chooses no phone
		copy(key[:], decoded)
		c.options.Phones = append(c.options.Phones, key)
	}
	age := max(now.Sub(n.Created), 0)
	c.note.expires = now.Add(max(MaxQueuedAge-age, lastChance))
	if age > maxRestoredAge {
		c.note.expires = now
	}
	if age >= MaxQueuedAge {
		c.options.Repeat = 0
	}
	m.begin(now.Add(-age), time.Time{}, c)
	for _, t := range c.targets {
		name := hexKey(t.phone.key)
		t.number = n.Numbers[name]
		if slices.Contains(n.Stored, name) {
			t.result = &Result{}
			t.push = pushSettled
		}
	}
}
