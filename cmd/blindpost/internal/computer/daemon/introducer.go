package daemon

import (
	"context"
	"time"

	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/internal/app/card"
	"blindpost/internal/app/inbox"
)

// Introduce shows one phone a card that asks it to pair with other computers, the hosts, and waits for the answer. The
// caller must then call acknowledge with each host's pairing token, or "" for a host without one. Unlike
// [Client.AskCard], Introduce does not retry if the background process exits.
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
		_ = conn.conn.SetDeadline(time.Now().Add(ipc.LineTimeout))
		_ = conn.send(ipc.Verdict{Outcome: inbox.Taken, Tokens: tokens}) // if this fails, the hosts report that no phone has come
	}, nil
}
