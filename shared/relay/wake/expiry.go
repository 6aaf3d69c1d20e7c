package wake

import (
	"context"
	"errors"
	"fmt"
	"time"

	"blindpost/internal/util/clock"
	"blindpost/internal/util/sometimes"
	"blindpost/shared/push"
	"blindpost/shared/relay/core"
	"blindpost/shared/table"
)

// This file warns a member that its group will soon expire. A job sends the push, so that a slow push service cannot
// delay a sweep, and because on Lambda only the function that runs the jobs is set up to push. The sweeper requests
// that job again until a push service has accepted the warning. So one rule covers a failed push, a job that died with
// its process, and a job that an older release has taken.

// warnAgainAfter is longer than any Retry-After that a sender reports. It is no whole day, so that a nightly outage
// does not meet every attempt.
const warnAgainAfter = 25 * time.Hour

// Warn requests a warning for a member whose group has been unused since lastUse, unless it has had one since then. It
// returns when to call it again, which is the zero time once the member has been warned.
func (w *Waker) Warn(ctx context.Context, m *core.Member, lastUse time.Time) (time.Time, error) {
	id := lastUse.UnixMilli()
	if m.Kept(core.AttrWarned).Num() == id {
		return time.Time{}, nil
	}
	now := w.env.Now()
	stored := m.Kept(core.AttrWarnAgain)
	if again := clock.Bounded(time.UnixMilli(stored.Num()), now, warnAgainAfter); now.Before(again) {
		return again, nil
	}

	// A group can have several due items, whose sweeps run at once. Only the sweep that moves the time sends a job.
	unchanged := table.IfNone(core.AttrWarnAgain)
	if stored.Kind() != 0 {
		unchanged = table.IfEqual(core.AttrWarnAgain, stored)
	}
	again := now.Add(warnAgainAfter)
	_, err := w.env.Table.Write(ctx, m.WriteOp(table.Attrs{core.AttrWarnAgain: table.Number(again.UnixMilli())}, m.IfMailboxID(), unchanged))
	if sometimes.True(errors.Is(err, table.ErrCondition), "relay: another sweep has requested the warning") {
		return now, nil // the next sweep reads the time that the other one has written
	}
	if err != nil {
		return time.Time{}, fmt.Errorf("schedule the warning of %s: %w", m.Name(), err)
	}
	return again, w.jobs.Send(ctx, PushBody{Group: m.Group, Member: m.Key, Warning: id}, immediately)
}

// warningJob is the part of pushJob for a warning. It makes one attempt.
func (w *Waker) warningJob(ctx context.Context, m *core.Member, id int64) error {
	expirer := w.protocols.Of(m.Group).Expirer
	hasReturned := m.Conn != "" || m.Seen.UnixMilli() > id
	isWarned := m.Kept(core.AttrWarned).Num() == id // the queue has delivered the job twice
	if expirer == nil || hasReturned || isWarned || m.Token == "" || !w.hasProvider(m) {
		return nil
	}
	n, err := expirer.ExpiryWarning(m, id)
	if err != nil {
		return err
	}
	outcome := w.send(ctx, m, n)
	if outcome == nil {
		w.recordWarned(ctx, m, id)
	} else if !errors.Is(outcome, push.ErrTokenGone) {
		w.logFailure(ctx, n, outcome)
	}
	return w.recordOutcome(ctx, m, memberUnreachable, outcome)
}

// recordWarned ends the attempts of a warning. If the write fails, the member gets the warning again, with the same id.
func (w *Waker) recordWarned(ctx context.Context, m *core.Member, id int64) {
	_, err := w.env.Table.Write(ctx, m.WriteOp(table.Attrs{core.AttrWarned: table.Number(id)}, m.IfMailboxID()))
	if err != nil && !sometimes.True(errors.Is(err, table.ErrCondition), "relay: a member went during its warning") {
		w.env.Log.WarnContext(ctx, "failed to record a warning of expiry", "error", err)
	}
}
