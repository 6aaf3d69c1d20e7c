package wake

import (
	"context"
	"errors"
	"time"

	"blindpost/shared/base/backoff"
	"blindpost/shared/push"
	"blindpost/shared/relay/core"
)

// This file tells a member that the relay refuses everybody for a while. As in expiry.go, a job sends the push.

// TellClosed requests that push. since is its id.
func (w *Waker) TellClosed(ctx context.Context, m *core.Member, since, until time.Time) error {
	return w.jobs.Send(ctx, PushBody{Group: m.Group, Member: m.Key, Began: since.UnixMilli(), ClosedUntil: until.UnixMilli()}, immediately)
}

// closedJob is the part of pushJob for that push. It tries again for as long as the relay was to stay closed.
func (w *Waker) closedJob(ctx context.Context, m *core.Member, b PushBody) error {
	expirer := w.protocols.Of(m.Group).Expirer
	until := time.UnixMilli(b.ClosedUntil)
	isNearlyOver := until.Sub(w.env.Now()) < time.Minute
	if expirer == nil || isNearlyOver || !push.IsSubscription(m.Token) || !w.hasProvider(m) {
		return nil
	}
	n, err := expirer.ClosedNotice(m, b.Began, until)
	if err != nil {
		return err
	}
	outcome := w.send(ctx, m, n)
	if err := w.recordOutcome(ctx, m, memberUnreachable, outcome); err != nil {
		return err
	}
	if outcome == nil || errors.Is(outcome, push.ErrTokenGone) {
		return nil
	}
	w.logFailure(ctx, n, outcome)
	b.Tries++
	pause := max(backoff.After(b.Tries, time.Minute, time.Hour), push.AfterOf(outcome))
	return w.jobs.Send(ctx, b, w.env.Now().Add(pause))
}
