package daemon

import (
	"context"
	"time"

	"blindpost/internal/card"
	"blindpost/internal/inbox"
)

// Introduce shows an introduction on one phone, and waits for the answer. The caller must then call acknowledge, with
// a pairing token or "" for each computer of the card. Unlike [Client.AskCard] it does not repeat the
// card if the background process ends.
func (c Client) Introduce(ctx context.Context, shown card.Card, o Options) (_ Answer, acknowledge func(tokens []string), _ error) {
	call := o.askCall()
	call.Card = &shown
	call.Confirm = true
	conn, err := c.open(ctx, call)
	if err != nil {
		return Answer{}, nil, err
	}
	r, err := conn.last(call)
	if r.Failure != nil {
		err = r.Failure
	}
	var answer Answer
	if err == nil {
		answer, err = answerTo(shown, r)
	}
	if err != nil {
		conn.close()
		return Answer{}, nil, err
	}
	return answer, func(tokens []string) {
		defer conn.close()
		_ = conn.conn.SetDeadline(time.Now().Add(lineTimeout))
		_ = conn.send(wireVerdict{Outcome: inbox.Taken, Tokens: tokens}) // if this fails, the hosts report that no phone has come
	}, nil
}
