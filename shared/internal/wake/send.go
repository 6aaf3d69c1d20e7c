package wake

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"blindpost/shared/base/backoff"
	"blindpost/shared/base/sometimes"
	"blindpost/shared/gateway"
	"blindpost/shared/internal/core"
	"blindpost/shared/internal/trail"
	"blindpost/shared/push"
	"blindpost/shared/table"
)

const (
	// The pause after a failed push doubles from firstRetry to lastRetry.
	firstRetry = 500 * time.Millisecond
	lastRetry  = 5 * time.Minute
	// invalidRetry is for a push that the provider is unlikely to accept next time.
	invalidRetry = time.Hour
	// contentTries is how often a push with content is tried before it becomes a wake.
	contentTries = 3
)

func (w *Waker) pushJob(ctx context.Context, b core.JobBody, _ int) error {
	m, err := w.members.Get(ctx, b.Group, b.Member)
	if err != nil || m == nil {
		return err
	}
	if err := w.clearPending(ctx, m, b.Due); err != nil {
		return err
	}
	keeper := w.protocols.Of(b.Group).Keeper
	if keeper == nil || m.Token == "" || w.liveness.isDuplicate(m, b) {
		return nil
	}
	if reachable, err := w.reachable(ctx, m); err != nil || reachable {
		return err
	}
	n, stored, err := keeper.Push(ctx, m, b.Seq)
	if err != nil || !stored {
		return err
	}
	n.TokenAt = m.TokenAt
	if b.Tries >= contentTries || push.WakesOnly(w.senderOf(n), n.Platform) {
		if n, err = n.AsWake(); err != nil {
			return err
		}
	}
	if n.Kind == push.Wake && !b.Paced {
		return w.paceLocked(ctx, b)
	}
	return w.sendOrRetry(ctx, m, n, b)
}

// reachable reports whether a member is connected and answers. It asks the front too, because a
// Disconnect may come late or never.
func (w *Waker) reachable(ctx context.Context, m *core.Member) (bool, error) {
	if !w.members.Online(m) {
		return false, nil
	}
	if _, err := w.env.Front.Stat(ctx, m.Conn); errors.Is(err, gateway.ErrGone) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	if !m.Acknowledges() {
		return w.liveness.answers(ctx, m)
	}
	keeper := w.protocols.Of(m.Group).AckKeeper
	if keeper == nil || m.AckOverdue() == 0 {
		return true, nil
	}
	unacked, err := keeper.Holds(ctx, m, m.AckOverdue())
	return !unacked, err
}

// senderOf keeps a subscription, which holds a browser's keys, away from APNs, FCM, SNS and gateways.
func (w *Waker) senderOf(n push.Notification) push.Sender {
	switch {
	case !push.IsSubscription(n.Token):
		return w.sender
	case w.web == nil:
		return push.ByPlatform(nil)
	}
	return w.web
}

func (w *Waker) send(ctx context.Context, m *core.Member, n push.Notification) error {
	err := w.senderOf(n).Send(ctx, n)
	w.env.Observer.Pushed(n, err)
	w.trail.Add(ctx, trail.Entry{Group: m.Group, To: m.Key, What: trail.Pushed, Why: push.ResultOf(err)})
	return err
}

func (w *Waker) sendOrRetry(ctx context.Context, m *core.Member, n push.Notification, b core.JobBody) error {
	err := w.send(ctx, m, n)
	switch {
	case err == nil:
		w.liveness.pushed(ctx, m, b)
		return nil
	case ctx.Err() != nil:
		return err
	case errors.Is(err, push.ErrTokenGone):
		return w.deleteToken(ctx, m)
	}
	w.logFailure(ctx, n, err)
	if errors.Is(err, push.ErrNotConfigured) {
		return nil
	}
	b.Tries++
	wait := max(push.AfterOf(err), backoff.After(b.Tries, firstRetry, lastRetry))
	if f, ok := errors.AsType[*push.Failure](err); ok && f.Cause == push.Invalid {
		if n.Kind == push.Wake {
			wait = max(wait, invalidRetry)
		}
		b.Tries = max(b.Tries, contentTries) // a wake is smaller
	}
	b.Paced = n.Kind == push.Wake
	return w.jobs.Send(ctx, core.JobPush, b, w.env.Now().Add(wait+w.env.Jitter(wait/2)))
}

// PushNow tries a push to a member once, for at most limit. The error is meant for that member.
func (w *Waker) PushNow(ctx context.Context, m *core.Member, n push.Notification, limit time.Duration) error {
	short, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	err := w.send(short, m, n)
	switch f, failed := errors.AsType[*push.Failure](err); {
	case err == nil || errors.Is(err, push.ErrNotConfigured):
		return err
	case failed:
		return errors.New(f.Provider + ": " + f.Reason)
	case errors.Is(err, push.ErrTokenGone):
		_ = w.deleteToken(ctx, m) // else the next push does
		return push.ErrTokenGone
	case short.Err() != nil:
		return errors.New("the push service has not answered in time")
	}
	w.logFailure(ctx, n, err)
	return errors.New("the relay has failed; its log says why")
}

// logFailure logs each cause at most once an hour.
func (w *Waker) logFailure(ctx context.Context, n push.Notification, err error) {
	result, level, text := push.ResultOf(err), slog.LevelWarn, "failed to push; the relay tries again"
	switch result {
	case "refused":
		level = slog.LevelError
	case "not_configured":
		text = "a sleeping phone is not woken"
	}
	if w.logged.Now(n.Platform, result, w.env.Now()) {
		w.env.Log.LogAttrs(ctx, level, text, slog.String("platform", n.Platform.String()), slog.String("result", result), slog.Any("error", err))
	}
}

// deleteToken deletes a token that the provider refuses for good, unless the member has a new one.
func (w *Waker) deleteToken(ctx context.Context, m *core.Member) error {
	op := m.WriteOp(nil, table.IfEqual(core.AttrToken, table.String(m.Token)))
	op.Remove = []string{core.AttrToken}
	_, err := w.env.Table.Write(ctx, op)
	if err != nil && !sometimes.True(errors.Is(err, table.ErrCondition), "relay: a refused token was replaced") {
		return fmt.Errorf("delete the push token of %s: %w", m.Name(), err)
	}
	return nil
}

// forgetJob deletes a token at the push service, unless its member has it after all: it was not
// removed, or has paired again.
func (w *Waker) forgetJob(ctx context.Context, b core.JobBody, _ int) error {
	service, ok := w.sender.(push.Forgetter)
	if !ok {
		return nil
	}
	m, err := w.members.Get(ctx, b.Group, b.Member)
	if err != nil || m != nil && m.Token == b.Token {
		return err
	}
	if err := service.Forget(ctx, b.Platform, b.Token); err != nil {
		return fmt.Errorf("delete a token of %s at the push service: %w", core.ShortGroup(b.Group), err)
	}
	return nil
}
