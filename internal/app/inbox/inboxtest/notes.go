package inboxtest

import (
	"encoding/json"
	"slices"
)

// NoteFeatures are those of a web app that also counts lost notifications, and says what a person has opened.
var NoteFeatures = append(slices.Clone(Features), "notes", "reminders")

// Note is a notification as a phone with [NoteFeatures] gets it.
type Note struct {
	Title, Body, Source, Priority, URL, Replace, Format string

	CreatedAt int64  `json:"created_at"`
	ID        string `json:"note_id"`
	Series    string `json:"series"`
	Number    uint64 `json:"number"`
	Remind    bool   `json:"remind"`
	Receipt   bool   `json:"receipt"`
}

// ReadNotes returns the notifications of a payload, and none for another kind.
func ReadNotes(kind string, body []byte) ([]Note, error) {
	var in struct {
		Note
		Notes []Note
	}
	if kind != "notification" && kind != "notifications" {
		return nil, nil
	}
	err := json.Unmarshal(body, &in)
	if kind == "notification" {
		return []Note{in.Note}, err
	}
	return in.Notes, err
}

// sequenceNumber is a notification's sequence number. Series changes when the computer restarts its numbering.
type sequenceNumber struct {
	Series string
	Number uint64
}

// history is the notifications that a phone has kept, and the numbers that it has seen.
type history struct {
	notes   []Note
	ids     map[string]bool
	highest map[string]uint64
	arrived map[sequenceNumber]bool
}

func (h *history) recordNumber(at sequenceNumber) {
	if h.highest == nil {
		h.ids = map[string]bool{}
		h.highest = map[string]uint64{}
		h.arrived = map[sequenceNumber]bool{}
	}
	h.highest[at.Series] = max(h.highest[at.Series], at.Number)
}

// receiveNotes stores the notifications that are not duplicates, and returns a receipt if any asks for one.
func (p *Phone) receiveNotes(notes []Note) []Payload {
	p.mu.Lock()
	defer p.mu.Unlock()
	h := &p.history
	var received []string
	for _, n := range notes {
		at := sequenceNumber{n.Series, n.Number}
		h.recordNumber(at)
		if n.Number > 0 {
			h.arrived[at] = true
		}
		if n.ID == "" || !h.ids[n.ID] {
			h.notes = append(h.notes, n)
		}
		h.ids[n.ID] = true
		if n.Receipt {
			received = append(received, n.ID)
		}
	}
	if len(received) == 0 {
		return nil
	}
	return []Payload{{Kind: "inbox_received", Body: map[string]any{"notes": received}, Live: true}}
}

// Notes returns the notifications in the order of their arrival, without copies.
func (p *Phone) Notes() []Note {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.history.notes)
}

// Lost counts the gaps in the sequence numbers, each of which is a notification that has not arrived.
func (p *Phone) Lost() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	used := 0
	for _, highest := range p.history.highest {
		used += int(highest)
	}
	return used - len(p.history.arrived)
}

// ConnectedWithNotes is [Connected] for a phone with [NoteFeatures].
func (p *Phone) ConnectedWithNotes(muted ...string) Payload {
	return Payload{Kind: "inbox_request", Body: map[string]any{"features": NoteFeatures, "muted": muted, "lost": p.Lost()}, Live: true}
}

// Opened returns the payload which says that a person has opened requests or notifications with these ids.
func Opened(ids ...string) Payload {
	return Payload{Kind: "inbox_opened", Body: map[string]any{"requests": ids, "notes": ids}}
}
