package harness

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"blindpost/internal/app/card"
	"blindpost/internal/app/inbox/inboxtest"
	"blindpost/internal/app/passkey/passkeytest"
	"blindpost/shared/base/backoff"
	"blindpost/shared/client/skald"
)

// The plain answers to an approval.
var (
	Yes = card.Response{Yes: true}
	No  = card.Response{}
)

// Request is an open request. For a plain Skald app, Hash is empty, Body is the list item as JSON, and Card is derived
// from that item.
type Request = inboxtest.Request

// Requests returns the open requests that the phone can show.
func (p *Phone) Requests() []Request {
	all := p.cards.Cards()
	list := p.List()
	for _, a := range list.Approvals {
		all = append(all, listed(a.RequestID, a, card.Card{Type: card.Approval, Title: a.Summary}))
	}
	for _, c := range list.Clarifications {
		all = append(all, listed(c.RequestID, c, card.Card{Type: card.Question, Title: c.Question}))
	}
	return all
}

func listed(id string, item any, c card.Card) Request {
	body, _ := json.Marshal(item) // it was JSON before
	return Request{ID: id, Body: string(body), Card: &c}
}

// List returns the last list that has come in Skald's form.
func (p *Phone) List() skald.InboxUpdate {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.list
}

// AwaitCount waits until the phone shows so many requests. With 0 it also fails if one is still on its way.
func (p *Phone) AwaitCount(n int) (shown []Request) {
	p.t.Helper()
	p.eventually(fmt.Sprint(n, " requests"), func() bool {
		shown = p.Requests()
		return len(shown) == n
	})
	if n == 0 {
		p.Settle()
		if len(p.Requests()) > 0 {
			p.t.Fatalf("the phone has received a request, want none; %v", p)
		}
	}
	return shown
}

// Request waits for a request whose title begins so, and which the phone's last answer has not settled.
func (p *Phone) Request(title string) Request {
	p.t.Helper()
	return p.RequestWhere(title, func(r Request) bool { return strings.HasPrefix(r.Card.Title, title) && !p.hasSettled(r) })
}

// RequestWhere waits for a request that fits.
func (p *Phone) RequestWhere(what string, fits func(Request) bool) Request {
	p.t.Helper()
	var shown []Request
	i := -1
	p.eventually(fmt.Sprintf("the request %q", what), func() bool {
		shown = p.Requests()
		i = slices.IndexFunc(shown, fits)
		return i >= 0
	})
	return shown[i]
}

// hasSettled reports whether the phone has given an answer that ends r, or may yet end it. Such a request stays listed
// for a moment, and must not be mistaken for the next one with the same title.
func (p *Phone) hasSettled(r Request) bool {
	p.mu.Lock()
	answer, answered := p.answers[r.ID]
	p.mu.Unlock()
	return answered && !slices.Contains([]string{"counted", "refused", "rejected"}, p.Outcome(answer))
}

// Approve says yes to the request with this title, and returns the id of the answer.
func (p *Phone) Approve(title string) string {
	p.t.Helper()
	return p.Respond(p.Request(title), Yes)
}

// ApproveAll says yes to each request from now on, until the test ends.
func (p *Phone) ApproveAll() {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		answered := map[string]bool{}
		for backoff.Sleep(ctx, 20*time.Millisecond) == nil {
			for _, r := range p.Requests() {
				if !answered[r.ID] {
					answered[r.ID] = true
					_, _, _ = p.submit(ctx, responsePayload(r, Yes)) // the command tells whether it has arrived
				}
			}
		}
	})
	p.t.Cleanup(func() {
		cancel()
		running.Wait()
	})
}

// Respond returns the id of the answer.
func (p *Phone) Respond(r Request, response card.Response) string {
	p.t.Helper()
	return p.answer(r, responsePayload(r, response))
}

func responsePayload(r Request, response card.Response) inboxtest.Payload {
	if r.Hash != "" {
		return r.Answer(response)
	}
	if r.Card.Type == card.Question {
		body := skald.ClarificationResponse{RequestID: r.ID, Answer: response.Text}
		return inboxtest.Payload{Kind: string(skald.KindClarificationResponse), Body: body}
	}
	body := skald.ApprovalResponse{RequestID: r.ID, Decision: skald.DecisionRejected, Reason: response.Text}
	if response.Yes {
		body.Decision = skald.DecisionApproved
	}
	return inboxtest.Payload{Kind: string(skald.KindApprovalResponse), Body: body}
}

// Enrol answers a request for a passkey, and returns the id of the answer.
func (p *Phone) Enrol(r Request, key passkeytest.Authenticator) string {
	p.t.Helper()
	return p.answer(r, r.Enrolled(key.Create(r.Challenge(Yes))))
}

// Sign says yes with a passkey, and returns the id of the answer.
func (p *Phone) Sign(r Request, key passkeytest.Authenticator) string {
	p.t.Helper()
	return p.answer(r, r.Signed(key.Get(r.Challenge(Yes))))
}

func (p *Phone) answer(r Request, out inboxtest.Payload) string {
	p.t.Helper()
	id, _, err := p.submit(p.t.Context(), out)
	check(p.t, err)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.answers[r.ID] = id
	return id
}

// Outcome returns what the computer has said about an answer, or "". Skald's acknowledgement gives "accepted" or "rejected".
func (p *Phone) Outcome(answer string) string {
	p.mu.Lock()
	accepted, acknowledged := p.accepted[answer]
	p.mu.Unlock()
	switch {
	case !acknowledged:
		return p.cards.Outcome(answer)
	case accepted:
		return "accepted"
	}
	return "rejected"
}

// Hears waits for one of these outcomes of an answer. It fails at any other but "counted", which another one follows.
func (p *Phone) Hears(answer string, want ...string) {
	p.t.Helper()
	var got string
	p.eventually(fmt.Sprint("the outcome ", want), func() bool {
		got = p.Outcome(answer)
		return slices.Contains(want, got) || (got != "" && got != "counted")
	})
	if !slices.Contains(want, got) {
		p.t.Fatalf("the outcome of the answer is %s, want %s", got, want)
	}
}
