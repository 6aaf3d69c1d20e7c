package chat

import (
	"context"
	"crypto/rand"
	"errors"
	"time"

	"blindpost/cmd/blindpost/internal/dial"
	"blindpost/cmd/blindpost/internal/terminal"
	skaldclient "blindpost/shared/client/skald"
)

// A Skald app shows no digits when it pairs, and ignores notifications while it is open. So it gets
// the digits in an approval card. A relay that has put in a key of its own can read the card and answer
// it, but cannot encrypt it for the phone: the proof is the card on the phone, not the answer.

// openCard puts a card into a client's inbox, which an app asks for after each connection.
func (a *agentChat) openCard(key skaldclient.PublicKey) {
	f, _ := a.agent.Fingerprint(key)
	a.cards[key] = &card{item: skaldclient.Approval{
		// An answer may wait for days, so no id may come twice.
		InboxItem:  skaldclient.InboxItem{RequestID: rand.Text(), CreatedAt: time.Now().UnixMilli()},
		ToolName:   "Confirm pairing",
		AgentLabel: "Blindpost",
		Summary:    "Does your computer show these digits? " + f.String(),
	}}
}

// card is an approval card that the client has not answered.
type card struct {
	item skaldclient.Approval
	// announced says that the person was told to look for it.
	announced bool
}

// confirm shows the card again.
func (a *agentChat) confirm(ctx context.Context, rest string) {
	key, ok := a.clientThatIs(rest, skaldclient.StatusAuthorized, "has no permission")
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
func (a *agentChat) sendInbox(ctx context.Context, to skaldclient.PublicKey) {
	var list skaldclient.InboxUpdate
	c := a.cards[to]
	if c != nil {
		list.Badge, list.Approvals = 1, []skaldclient.Approval{c.item}
	}
	p, err := a.agent.NewPayload(skaldclient.KindInboxUpdate, list)
	if err == nil {
		err = a.agent.Send(ctx, to, p, true)
	}
	switch {
	case errors.Is(err, skaldclient.ErrNotConnected): // the app asks again when the agent is back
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
func (a *agentChat) cardAnswered(ctx context.Context, m skaldclient.Message) bool {
	var r skaldclient.ApprovalResponse
	c := a.cards[m.From]
	if c == nil || m.Payload.Decode(&r) != nil || r.RequestID != c.item.RequestID {
		return false
	}
	name := terminal.Capital(a.who(m.From))
	switch r.Decision {
	case skaldclient.DecisionApproved:
		delete(a.cards, m.From)
		a.screen.Note("%s has approved the card. If that was not you, on the phone: /revoke %d.", name, a.number(m.From))
		a.sendInbox(ctx, m.From)
	case skaldclient.DecisionRejected:
		a.screen.Warn("%s has rejected the card with the digits.", name)
		a.revokeKey(ctx, m.From)
	default:
		return false
	}
	return true
}
