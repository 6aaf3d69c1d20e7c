package wake

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"blindpost/shared/base/backoff"
	"blindpost/shared/gateway"
	"blindpost/shared/internal/core"
	"blindpost/shared/internal/trail"
	"blindpost/shared/push"
)

const (
	// The pause after a failed push doubles from firstRetry to lastRetry.
	firstRetry = 500 * time.Millisecond
	lastRetry  = 5 * time.Minute
	// invalidRetry is for a push that the provider is unlikely to accept next time.
	invalidRetry = time.Hour
	// contentTries is how often a push with content is tried before it becomes a wake.
	contentTries = 3
	// The push of a message with hints keeps its content for hintedTries, with pauses of at most
	// hintedRetry. So it outlasts an outage of a minute and follows its end within 12 s.
	hintedTries = 12
	hintedRetry = 8 * time.Second
	// maxUnanswered bounds the tries that may each have rung. The last waits for unansweredRetry, by
	// when the HTTP client has replaced a dead connection.
	maxUnanswered   = 3
	unansweredRetry = time.Minute
)

func (w *Waker) pushJob(ctx context.Context, b core.JobBody, _ int) error {
	m, err := w.members.Get(ctx, b.Group, b.Member)
	if err != nil || m == nil {
		return err
	}
	if err := w.clearPending(ctx, m, b.Due); err != nil {
		return err
	}
	p := w.protocols.Of(b.Group)
	if p.Keeper == nil || m.Token == "" && p.PushReporter == nil || w.liveness.isDuplicate(m, b) {
		return nil
	}
	if reachable, err := w.Reachable(ctx, m); err != nil || reachable {
		return err
	}
	if m.Token == "" {
		if b.Tries == 0 {
			w.report(ctx, m, false, w.Status(m))
		}
		return nil
	}
	n, wanted, err := notification(ctx, p, m, b)
	if err != nil || !wanted {
		return err
	}
	n.TokenAt = m.TokenAt
	if b.Tries >= triesWithContent(b) || push.WakesOnly(w.senderOf(n), n.Platform) {
		if n, err = n.AsWake(); err != nil {
			return err
		}
	}
	if n.Kind == push.Wake && !b.Paced {
		if b.Message != nil {
			b.Message, b.Seq = nil, 0 // the wake stands for later messages too, so it outlives this one
		}
		return w.paceLocked(ctx, b)
	}
	return w.sendOrRetry(ctx, m, n, b)
}

func notification(ctx context.Context, p *core.Protocol, m *core.Member, b core.JobBody) (push.Notification, bool, error) {
	if b.Message != nil && p.AckKeeper != nil {
		return p.AckKeeper.PushMessage(ctx, m, b.Seq, b.Message)
	}
	return p.Keeper.Push(ctx, m, b.Seq)
}

func triesWithContent(b core.JobBody) int {
	if b.Message != nil {
		return hintedTries
	}
	return contentTries
}

// Reachable reports whether a member is connected and answers. It asks the front too, because a
// Disconnect may come late or never.
func (w *Waker) Reachable(ctx context.Context, m *core.Member) (bool, error) {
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
	unacked, err := keeper.Unacknowledged(ctx, m, m.AckOverdue())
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
	outcome := w.send(ctx, m, n)
	if outcome == nil {
		w.liveness.pushed(ctx, m, b)
	} else if ctx.Err() != nil {
		return outcome
	}
	if err := w.conclude(ctx, m, false, outcome); err != nil || outcome == nil || errors.Is(outcome, push.ErrTokenGone) {
		return err
	}
	w.logFailure(ctx, n, outcome)
	b, wait, again := nextTry(b, n.Kind, outcome)
	if !again {
		return nil
	}
	return w.jobs.Send(ctx, core.JobPush, b, w.env.Now().Add(wait+w.env.Jitter(wait/2)))
}

// nextTry returns the job that follows a failed push and the pause before it; false if none follows.
func nextTry(b core.JobBody, kind push.Kind, err error) (_ core.JobBody, wait time.Duration, again bool) {
	if errors.Is(err, push.ErrNotConfigured) {
		return b, 0, false
	}
	b.Tries++
	b.Paced = kind == push.Wake
	longest := lastRetry
	if b.Message != nil {
		longest = hintedRetry
		retried := *b.Message
		retried.Repeat = 0 // the first try has claimed that number, so the next would be taken for a duplicate
		b.Message = &retried
	}
	wait = max(push.AfterOf(err), backoff.After(b.Tries, firstRetry, longest))
	switch f, ok := errors.AsType[*push.Failure](err); {
	case ok && f.Cause == push.Invalid:
		if kind == push.Wake {
			wait = max(wait, invalidRetry)
		}
		b.Tries = max(b.Tries, triesWithContent(b)) // a wake is smaller
	case ok && f.MaybeSent:
		if b.Unanswered++; b.Unanswered == maxUnanswered-1 {
			wait = max(wait, unansweredRetry)
		}
	}
	return b, wait, b.Unanswered < maxUnanswered
}

// PushNow tries a push to a connected member once, for at most limit. The error is meant for that member.
func (w *Waker) PushNow(ctx context.Context, m *core.Member, n push.Notification, limit time.Duration) error {
	short, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	err := w.send(short, m, n)
	f, failed := errors.AsType[*push.Failure](err)
	if err != nil && !failed && short.Err() != nil {
		f, failed = &push.Failure{Cause: push.Unavailable, Provider: "Web Push", Reason: "no answer in time"}, true
		err = f
	}
	_ = w.conclude(ctx, m, true, err) // else the next push deletes a dead token
	switch {
	case err == nil || errors.Is(err, push.ErrNotConfigured):
		return err
	case errors.Is(err, push.ErrTokenGone):
		return push.ErrTokenGone
	case failed:
		return errors.New(f.Provider + ": " + f.Reason)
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
