package chat

import (
	"context"
	"crypto/rand"
	"errors"
	"time"

	"blindpost/cmd/blindpost/internal/dial"
	"blindpost/cmd/blindpost/internal/terminal"
	"blindpost/shared/client/skald"
)

// A Skald app shows no digits when it pairs, and ignores notifications while it is open. So it gets
// the digits in an approval card. A relay that has put in a key of its own can read the card and answer
// it, but cannot encrypt it for the phone: the proof is the card on the phone, not the answer.

// openCard puts a card into a client's inbox, which an app asks for after each connection.
func (a *agentChat) openCard(key skald.PublicKey) {
	f, _ := a.agent.Fingerprint(key)
	a.cards[key] = &card{item: skald.Approval{
		// An answer may wait for days, so no id may come twice.
		InboxItem:  skald.InboxItem{RequestID: rand.Text(), CreatedAt: time.Now().UnixMilli()},
		ToolName:   "Confirm pairing",
		AgentLabel: "Blindpost",
		Summary:    "Does your computer show these digits? " + f.String(),
	}}
}

// card is an approval card that the client has not answered.
type card struct {
	item skald.Approval
	// announced says that the person was told to look for it.
	announced bool
}

// confirm shows the card again.
func (a *agentChat) confirm(ctx context.Context, rest string) {
	key, ok := a.clientThatIs(rest, skald.StatusAuthorized, "has no permission")
	if !ok {
		return
	}
	a.openCard(key)
	if a.online[key] {
		a.sendInbox(ctx, key)
	} else {
		a.screen.Note("%s gets the card when its app is opened.", terminal.Capital(a.who(key)))
	}
}

// sendInbox sends an app the agent's open questions: its card, or none.
func (a *agentChat) sendInbox(ctx context.Context, to skald.PublicKey) {
	var list skald.InboxUpdate
	c := a.cards[to]
	if c != nil {
		list.Badge, list.Approvals = 1, []skald.Approval{c.item}
	}
	p, err := a.agent.NewPayload(skald.KindInboxUpdate, list)
	if err == nil {
		err = a.agent.Send(ctx, to, p, true)
	}
	switch {
	case errors.Is(err, skald.ErrNotConnected): // the app asks again when the agent is back
	case err != nil:
		a.screen.Warn("No answer to %s: %s.", a.who(to), dial.Explain(err))
	case c != nil && !c.announced:
		c.announced = true
		f, _ := a.agent.Fingerprint(to)
		a.screen.Print("%s should now show an approval card with these digits:\n\n    %s\n\nIf it does, approve it there. If not: /revoke %d.",
			terminal.Capital(a.who(to)), f, a.number(to))
	}
}

// cardAnswered handles the answer to a card, and reports whether the message was one.
func (a *agentChat) cardAnswered(ctx context.Context, m skald.Message) bool {
	var r skald.ApprovalResponse
	c := a.cards[m.From]
	if c == nil || m.Payload.Decode(&r) != nil || r.RequestID != c.item.RequestID {
		return false
	}
	name := terminal.Capital(a.who(m.From))
	switch r.Decision {
	case skald.DecisionApproved:
		delete(a.cards, m.From)
		a.screen.Note("%s has approved the card. If that was not you, on the phone: /revoke %d.", name, a.number(m.From))
		a.sendInbox(ctx, m.From)
	case skald.DecisionRejected:
		a.screen.Warn("%s has rejected the card with the digits.", name)
		a.revokeKey(ctx, m.From)
	default:
		return false
	}
	return true
}
