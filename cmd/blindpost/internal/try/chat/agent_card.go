package chat

import (
	"context"

	"blindpost/cmd/blindpost/internal/cli/dial"
	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/internal/app/card"
	"blindpost/internal/app/inbox"
	"blindpost/shared/client/skald"
)

// A Skald app shows no digits when it pairs, and ignores notifications while it is open. So the
// agent sends it the digits of the fingerprint in an approval card. A relay that has substituted
// its own key can read the card and answer it, but cannot encrypt it for the phone. The keys are
// therefore proven by the card appearing on the phone, and not by the answer.

// confirm implements /confirm, which sends the card again.
func (a *agentChat) confirm(ctx context.Context, rest string) {
	key, ok := a.clientWithStatus(rest, skald.StatusAuthorized, "is not authorized")
	if !ok {
		return
	}
	a.showCard(ctx, key)
	if !a.online[key] {
		a.screen.Note("%s gets the card when its app is opened.", terminal.Capital(a.who(key)))
	}
}

// showCard sends a client the approval card with the digits, and withdraws any earlier card.
func (a *agentChat) showCard(ctx context.Context, key skald.PublicKey) {
	a.dropCard(key)
	f, _ := a.agent.Fingerprint(key)
	asking, withdraw := context.WithCancel(ctx)
	a.cards[key] = withdraw
	a.screen.Print("%s should now show an approval card with these digits:\n\n    %s\n\nIf it does, approve it there. If not: /revoke %d.",
		terminal.Capital(a.who(key)), f, a.number(key))
	go func() {
		answer, err := inbox.Of(a.inbox).Ask(asking, inbox.Request{
			Card:   card.Card{Type: card.Approval, Tool: "Confirm pairing", Title: "Does your computer show these digits? " + f.String()},
			Phones: []inbox.Key{key}, ConnectTimeout: skald.Freshness,
		})
		select {
		case a.tasks <- func() { a.cardAnswered(ctx, asking, key, answer.Yes, err) }:
		case <-asking.Done():
		}
	}()
}

func (a *agentChat) dropCard(key skald.PublicKey) {
	if withdraw := a.cards[key]; withdraw != nil {
		withdraw()
	}
	delete(a.cards, key)
	delete(a.unconfirmed, key)
}

func (a *agentChat) cardAnswered(ctx, asking context.Context, key skald.PublicKey, approved bool, err error) {
	if asking.Err() != nil || a.leaving {
		return
	}
	a.dropCard(key)
	switch name := terminal.Capital(a.who(key)); {
	case err != nil:
		a.screen.Warn("Failed to send the card to %s: %s.", a.who(key), dial.Explain(err))
	case approved:
		a.screen.Note("%s has approved the card. If you did not approve it on the phone, type /revoke %d.", name, a.number(key))
	default:
		a.screen.Warn("%s has rejected the card with the digits.", name)
		a.revokeKey(ctx, key)
	}
}
