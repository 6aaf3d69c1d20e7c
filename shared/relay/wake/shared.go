package wake

import (
	"context"
	"errors"
	"math"
	"time"

	"blindpost/internal/util/clock"
	"blindpost/internal/util/sometimes"
	"blindpost/shared/push"
	"blindpost/shared/relay/core"
	"blindpost/shared/table"
)

// During a long outage of the push service, ten messages leave ten retrying jobs, and the phone could ring ten times
// afterwards. So a push that keeps failing becomes a wake, and writes a higher number to the member item. A wake that
// later finds a higher number than its own ends. The survivor inherits the latest deadline; all wakes are equally urgent.
//
// A failing push always takes over, and never relies on a wake that is already there, because the job of that wake may
// have died with a process. So the survivor is the push that took over last, which need not be the newest; see restarted.

// asTakeover returns the job with which the failed push b takes over the member's shared wake, and then waits. That
// needs a job of its own. If b took the number and crashed, its next run could find its own message expired and
// stop, and the wakes that it had replaced would be lost with it.
func asTakeover(b PushBody, wait, retryAfter time.Duration) PushBody {
	// A push without hints may stand for any stored message, so only the mailbox can end it.
	b.Shared = sharedWake{Until: math.MaxInt64}
	if b.isHinted() {
		b.Shared.Until = b.Message.Until
		b.Message = nil
	}
	b.TakeoverWait = wait
	b.RetryAfter = retryAfter
	return b
}

// sharedWakeJob is the part of pushJob for a shared wake. It either takes over, or makes one attempt.
func (w *Waker) sharedWakeJob(ctx context.Context, m *core.Member, b PushBody) error {
	if b.isTakeover() {
		return w.scheduleSharedWake(ctx, m, b)
	}
	// A wake has no number if its takeover could not be recorded, and then no other replaces it; see replaceSharedWake.
	if b.Shared.Number != 0 && b.Shared.Number < m.Kept(core.AttrSharedWake).Num() {
		return nil // another push has taken over since, and its wake stands for this one
	}
	if !b.Paced && !wakePending(m) {
		// scheduleSharedWake has kept the interval without a write. The next wake counts its interval from now.
		w.recordWake(ctx, m, w.env.Now(), notPending)
	}
	b.Paced = true
	retried, err := w.attempt(ctx, m, b)
	if err == nil && !retried {
		w.endSharedWake(ctx, m, b.Shared.Number)
	}
	return err
}

// scheduleSharedWake takes over the shared wake, and queues its next attempt. It keeps the wake interval like pace,
// but does not record the wake as pending. A new message would otherwise rely on this wake, and inherit its long
// pause and its few remaining attempts.
func (w *Waker) scheduleSharedWake(ctx context.Context, m *core.Member, b PushBody) error {
	shared, delaysOther := w.replaceSharedWake(ctx, m, b)
	b.Shared = shared
	// Began is the id of the wake, and the app sounds once for each id. An unanswered attempt of b may have sounded
	// already. If b replaces the wake of a newer push, its number is above Began, and the new id makes it sound again.
	b.Began = max(b.Began, shared.Number)
	if sometimes.True(delaysOther, "relay: an old push took over the shared wake") {
		b = restarted(b)
	}
	now := w.env.Now()
	interval := w.env.Limits().WakeInterval
	at := now.Add(b.TakeoverWait)
	// A paced wake has had its turn. A stored time that is more than an interval ahead counts as now, because
	// the clock must have been set back.
	if turn := clock.Bounded(wakeAt(m), now, interval).Add(interval); !b.Paced && turn.After(at) {
		at = turn
	}
	b.TakeoverWait = 0
	b.RetryAfter = 0
	return w.jobs.Send(ctx, b, at)
}

// restarted returns b with the shortest pauses and all of its attempts left. A push of low urgency can keep its
// content for hours. When it then replaces the wake of an urgent message from a minute ago, that message would
// otherwise wait for the old push's pause of two hours, and get only the attempts that the old push has left.
func restarted(b PushBody) PushBody {
	b = b.withoutContent().withShortPauses()
	b.TakeoverWait = b.RetryAfter
	b.Paced = false
	return b
}

// replaceSharedWake returns a wake that replaces the member's earlier ones, and reports whether b's pauses could delay
// one of those. If the table fails, the wake gets no number and goes on beside the others, because a second ring is better
// than none.
func (w *Waker) replaceSharedWake(ctx context.Context, m *core.Member, b PushBody) (_ sharedWake, delaysOther bool) {
	until := b.Shared.Until
	var err error
	for range w.env.Retry.Attempts(ctx) {
		last := m.Kept(core.AttrSharedWake).Num()
		lastUntil := m.Kept(core.AttrSharedUntil).Num()
		// A wake's number is at least the time at which the newest of its pushes began.
		number := max(last+1, b.Began)
		// b is old if a newer push has had the wake, or if b has gone unanswered so often that its pauses are long.
		isOld := b.Began <= last || b.Unanswered > contentTries
		othersRetry := lastUntil != 0 // endSharedWake deletes the deadline
		delaysOther = isOld && othersRetry
		until = max(until, lastUntil)
		set := table.Attrs{core.AttrSharedWake: table.Number(number), core.AttrSharedUntil: table.Number(until)}
		_, err = w.env.Table.Write(ctx, m.WriteOp(set, m.IfMailboxID(), ifKeptUnchanged(m, core.AttrSharedWake)))
		if err == nil {
			return sharedWake{Number: number, Until: until, Tail: m.Kept(core.AttrTail).Num()}, delaysOther
		}
		if !sometimes.True(errors.Is(err, table.ErrCondition), "relay: two pushes took over the shared wake at once") {
			break
		}
		latest, readErr := w.members.Get(ctx, m.Group, m.Key)
		if readErr != nil || latest == nil {
			err = readErr
			break
		}
		m = latest
	}
	if err != nil {
		w.env.Log.WarnContext(ctx, "failed to record a shared wake", "error", err)
	}
	// A write that failed may still have taken effect and ended the other wakes, so this one keeps their deadline.
	return sharedWake{Until: until}, delaysOther
}

// endSharedWake deletes the deadline of a wake that has ended. If that fails, the next outage's wake inherits the
// deadline, which is better than failing the job and ringing again.
func (w *Waker) endSharedWake(ctx context.Context, m *core.Member, number int64) {
	op := m.WriteOp(nil, m.IfMailboxID(), table.IfEqual(core.AttrSharedWake, table.Number(number)))
	op.Remove = []string{core.AttrSharedUntil}
	_, err := w.env.Table.Write(ctx, op)
	if err != nil && !sometimes.True(errors.Is(err, table.ErrCondition), "relay: a wake ended that was not the shared one") {
		w.env.Log.WarnContext(ctx, "failed to record the end of a shared wake", "error", err)
	}
}

// sharedNotification builds a shared wake. It names no message to the message store, because it stands for several.
func (w *Waker) sharedNotification(ctx context.Context, p *core.Protocol, m *core.Member, s sharedWake) (push.Notification, bool, error) {
	expired := !w.env.Now().Before(time.UnixMilli(s.Until))
	// The message store would want a wake for a later message too, although that has had its own push.
	fetched := s.Tail != 0 && m.Kept(core.AttrConfirmed).Num() >= s.Tail
	if expired || fetched {
		return push.Notification{}, false, nil
	}
	return p.MessageStore.Push(ctx, m, anySeq)
}
