package inbox

import (
	"fmt"
	"slices"
	"time"
)

// This file builds the payloads that bring requests to the web app. A request's body is its card (what the phone
// displays) as JSON. A small announcement, which the relay stores and pushes, names new requests. The connected phone
// then gets the list of open requests and the remaining bodies in live messages, which are not stored.

// The payloads of docs/spec/cards.md.
const (
	featureCards = "cards"

	kindNew      = "inbox_new"
	kindState    = "inbox_state"
	kindPreview  = "preview"
	kindFetch    = "inbox_fetch"
	kindAnswer   = "inbox_answer"
	kindMute     = "inbox_mute"
	kindOpened   = "inbox_opened"
	kindReceived = "inbox_received"

	whyExpired   = "expired"
	whyWithdrawn = "withdrawn"
	whyAnswered  = "answered"
	whyTerminal  = "terminal"
)

const (
	// maxPushed is the largest body of a payload that every push service carries, in bytes. Mozilla's refuses more
	// than about 3,000 bytes for Android, and a push holds the ciphertext as base64 beside keys and a generic text.
	maxPushed = 1750
	// maxLive is the largest body of a live payload, in bytes. API Gateway takes 128 KiB, as base64.
	maxLive = 90_000

	// With these three, a list and its acknowledgements leave a third of maxLive for bodies.
	maxOpen    = 256
	maxEnded   = 128
	acksAtOnce = 64

	// In characters. With escapes of six bytes each, one request still fits into a push.
	maxTitle, maxSource = 160, 80
)

// requestHeader identifies a request, and gives the hash and size of its body.
type requestHeader struct {
	ID        string `json:"id"`
	Hash      string `json:"hash"`
	Size      int    `json:"size"`
	CreatedAt int64  `json:"created_at"`
	LeftMS    int64  `json:"left_ms,omitempty"`

	Title  string `json:"title,omitempty"`
	Source string `json:"source,omitempty"`
	Body   string `json:"body,omitempty"`
	Remind bool   `json:"remind,omitempty"`
	// Replace is the same in the requests of a caller that has had to ask again.
	Replace string `json:"replace,omitempty"`
}

type announcement struct {
	Requests []requestHeader `json:"requests"`
	More     int             `json:"more,omitempty"`
}

// statePayload is the live message that brings a connected phone up to date.
type statePayload struct {
	// Open is nil if the list is not sent, and empty if nothing is open.
	Open  []requestHeader `json:"open,omitzero"`
	Ended []ended         `json:"ended,omitempty"`
	Acks  []cardAck       `json:"acks,omitempty"`
	Parts []part          `json:"parts,omitempty"`
	// Numbered is the highest number of the phone's notifications.
	Numbered numbered `json:"numbered,omitzero"`
	// Passkey comes with the list. It is the id of the phone's passkey.
	Passkey []byte `json:"passkey,omitempty"`
	// Lacks is sent with Open. It lists the features that this computer could use and the phone's app does not have.
	Lacks []string `json:"lacks,omitempty"`
}

type ended struct {
	ID  string `json:"id"`
	Why string `json:"why"`
}

type cardAck struct {
	RefID   string   `json:"ref_id"`
	Outcome Outcome  `json:"outcome"`
	Tokens  []string `json:"tokens,omitempty"`
}

// bodyRequest is a phone's request for a body, from a byte offset on.
type bodyRequest struct {
	ID     string `json:"id"`
	Offset int    `json:"offset"`
}

type part struct {
	bodyRequest
	Data []byte `json:"data"`
}

func headerOf(now time.Time, t *target) requestHeader {
	c := t.call
	r := c.request
	h := requestHeader{ID: r.id, Hash: r.hash, Size: len(r.body), CreatedAt: r.created.UnixMilli(), Remind: t.willRemind()}
	if !c.deadline.IsZero() {
		h.LeftMS = max(c.deadline.Sub(now).Milliseconds(), 1)
	}
	return h
}

// announce names the newest of a phone's new requests, as many as fit into a push, and adds the bodies that still fit.
func announce(now time.Time, p *phone, targets []*target) announcement {
	targets = slices.Clone(targets)
	slices.Reverse(targets)
	a := announcement{More: len(targets)}
	for _, t := range targets {
		h := headerOf(now, t)
		h.Replace = t.call.options.ID
		h.Title = shorten(t.call.request.card.Title, maxTitle)
		h.Source = shorten(t.call.request.card.Source, maxSource)
		longer := announcement{Requests: append(a.Requests, h), More: a.More - 1}
		if len(a.Requests) > 0 && len(encode(longer)) > maxPushed {
			p.needsList = true // the others reach a connected phone with the list
			break
		}
		a = longer
	}
	for i := range a.Requests {
		body := targets[i].call.request.body
		if len(body) > maxPushed {
			continue
		}
		a.Requests[i].Body = string(body)
		if len(encode(a)) > maxPushed {
			a.Requests[i].Body = ""
		} else {
			targets[i].request.bodySent = len(body)
		}
	}
	return a
}

// notice is what a phone gets instead of requests that it cannot show.
func (m *Machine) notice(p *phone, targets []*target) Notification {
	text := "A request that this app cannot show: " + shorten(targets[len(targets)-1].call.request.card.Title, maxSummary)
	if len(targets) > 1 {
		text += fmt.Sprintf(" (and %d more)", len(targets)-1)
	}
	// Only a caller that confirms answers has a prompt of its own. For any other, nothing waits at the computer.
	advice := "It cannot be answered on this phone."
	if !slices.ContainsFunc(targets, func(t *target) bool { return !t.call.request.confirm }) {
		advice = "Answer it at the computer."
	}
	advice += " To update the app, close it completely and open it again."
	return Notification{Title: m.defaultTitle(p), Body: text + "\n" + advice}
}

// fetchTarget returns the target of a body that a phone may fetch from that offset, or nil.
func (m *Machine) fetchTarget(p *phone, w bodyRequest) *target {
	for t := range m.targetsOf(p) {
		r := t.call.request
		if r == nil || r.id != w.ID {
			continue
		}
		if t.request.form == formCard && w.Offset >= 0 && w.Offset < len(r.body) {
			return t
		}
	}
	return nil
}

// cardState puts a phone's pending list, acknowledgements and requested bodies into one message, as far as they fit.
func (m *Machine) cardState(now time.Time, p *phone) (s statePayload) {
	if p.needsList || p.listChanged {
		s.Open = []requestHeader{}
		s.Ended = p.ended
		s.Lacks = p.lacks()
		if p.passkey != nil {
			s.Passkey = p.passkey.ID
		}
		if p.number > 0 {
			s.Numbered = numbered{Series: m.series, Number: p.number}
		}
		for _, t := range m.listSent(p, true) {
			s.Open = append(s.Open, headerOf(now, t))
		}
	}
	for _, a := range p.takeAcks(now, acksAtOnce) {
		s.Acks = append(s.Acks, cardAck{RefID: a.ref, Outcome: a.outcome, Tokens: a.tokens})
	}
	// Fill the rest of the message with the requested bodies. Base64 turns 3 bytes into 4.
	const partOverhead = 100 // its id, its offset and the padding
	for room := maxLive - len(encode(s)); len(p.wants) > 0 && room > 2*partOverhead; {
		w := &p.wants[0]
		t := m.fetchTarget(p, *w)
		if t == nil {
			p.wants = p.wants[1:]
			continue
		}
		rest := t.call.request.body[w.Offset:]
		data := rest[:min(len(rest), (room-partOverhead)/4*3)]
		s.Parts = append(s.Parts, part{*w, data})
		if w.Offset <= t.request.bodySent {
			t.request.bodySent = max(t.request.bodySent, w.Offset+len(data))
		}
		w.Offset += len(data)
		room = room - partOverhead - len(data)/3*4
	}
	return s
}
