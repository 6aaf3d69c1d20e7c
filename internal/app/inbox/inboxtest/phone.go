// Package inboxtest has a phone's side of docs/spec/cards.md, for tests. It shares no code with package inbox.
package inboxtest

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"slices"
	"sync"

	"blindpost/internal/app/card"
)

// Features are those of a web app that shows cards.
var Features = []string{"cards", "card.approval", "card.question", "card.form", "block.text", "block.code", "block.markdown", "block.diff"}

// GuardFeatures are those of a web app that also shows cards which need more than a plain yes.
var GuardFeatures = append(slices.Clone(NoteFeatures), "approvals", "verify", "card.passkey", "card.introduction", "block.picture", "pictures")

// Payload is what the phone wants sent to the computer.
type Payload struct {
	Kind string
	Body any
	Live bool
}

// Request is a request that the phone knows of. Card is set once its body is complete and has the right hash.
type Request struct {
	ID    string `json:"id"`
	Hash  string `json:"hash"`
	Size  int    `json:"size"`
	Title string `json:"title"`
	Body  string `json:"body"`

	Card *card.Card `json:"-"`
}

// Answer returns the stored payload that answers the request.
func (r Request) Answer(response card.Response) Payload {
	return Payload{Kind: "inbox_answer", Body: struct {
		RequestID string `json:"request_id"`
		Hash      string `json:"hash"`
		card.Response
	}{r.ID, r.Hash, response}}
}

// Phone keeps what a computer has sent. The zero value is ready, and it is safe for concurrent use.
type Phone struct {
	mu       sync.Mutex
	open     []*Request
	outcomes map[string]string
	tokens   map[string][]string
	ended    map[string]string
	history  history
}

// Connected returns what the phone sends when it or the computer has connected.
func Connected() Payload { return ConnectedWith(Features) }

// ConnectedWith is [Connected] for a phone with other features.
func ConnectedWith(features []string) Payload {
	return Payload{Kind: "inbox_request", Body: map[string]any{"features": features}, Live: true}
}

// Receive handles a payload, and returns the fetch or the receipt that is due, if any.
func (p *Phone) Receive(kind string, body []byte) (replies []Payload, _ error) {
	var in struct {
		Requests, Open []*Request
		Numbered       sequenceNumber
		Ended          []struct{ ID, Why string }
		Acks           []struct {
			RefID   string `json:"ref_id"`
			Outcome string
			Tokens  []string
		}
		Parts []struct {
			ID     string
			Offset int
			Data   []byte
		}
	}
	if kind != "inbox_new" && kind != "inbox_state" {
		notes, err := ReadNotes(kind, body)
		return p.receiveNotes(notes), err
	}
	if err := json.Unmarshal(body, &in); err != nil {
		return nil, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.outcomes == nil {
		p.outcomes = map[string]string{}
		p.tokens = map[string][]string{}
		p.ended = map[string]string{}
	}
	p.history.recordNumber(in.Numbered)
	if in.Open != nil {
		p.open = slices.DeleteFunc(p.open, func(r *Request) bool { return find(in.Open, r.ID) == nil })
	}
	for _, r := range slices.Backward(slices.Concat(in.Requests, in.Open)) {
		if find(p.open, r.ID) == nil {
			p.open = append(p.open, r)
		}
	}
	for _, e := range in.Ended {
		p.ended[e.ID] = e.Why
	}
	for _, a := range in.Acks {
		p.outcomes[a.RefID] = a.Outcome
		p.tokens[a.RefID] = a.Tokens
	}
	for _, part := range in.Parts {
		if r := find(p.open, part.ID); r != nil && part.Offset == len(r.Body) {
			r.Body += string(part.Data)
		}
	}
	var wants []map[string]any
	for _, r := range p.open {
		if len(r.Body) < r.Size {
			wants = append(wants, map[string]any{"id": r.ID, "offset": len(r.Body)})
		} else if sum := sha256.Sum256([]byte(r.Body)); r.Card == nil && base64.RawURLEncoding.EncodeToString(sum[:]) == r.Hash {
			if err := json.Unmarshal([]byte(r.Body), &r.Card); err != nil {
				return nil, err
			}
		}
	}
	if len(wants) == 0 || (in.Requests == nil && in.Open == nil) {
		return nil, nil
	}
	return []Payload{{Kind: "inbox_fetch", Body: map[string]any{"wants": wants}, Live: true}}, nil
}

func find(list []*Request, id string) *Request {
	if i := slices.IndexFunc(list, func(r *Request) bool { return r.ID == id }); i >= 0 {
		return list[i]
	}
	return nil
}

// Cards returns the open requests that the phone can show, oldest first.
func (p *Phone) Cards() (shown []Request) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, r := range p.open {
		if r.Card != nil {
			shown = append(shown, *r)
		}
	}
	return shown
}

// Outcome returns what the computer has said about the answer with this payload id, or "".
func (p *Phone) Outcome(ref string) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.outcomes[ref]
}

// Tokens returns the pairing tokens that have come with the outcome of an answer.
func (p *Phone) Tokens(ref string) []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.tokens[ref]
}

// Ended returns why the computer has said that a request is over, or "".
func (p *Phone) Ended(id string) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.ended[id]
}
