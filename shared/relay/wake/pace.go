package wake

import (
	"context"
	"errors"
	"fmt"
	"time"

	"blindpost/internal/util/clock"
	"blindpost/internal/util/sometimes"
	"blindpost/shared/relay/core"
	"blindpost/shared/table"
)

// This file keeps the wakes of one member at least Limits.WakeInterval apart. The first wake goes out at once. A
// request during the interval schedules one wake for its end, which is then pending. Further requests do nothing,
// because the pending wake covers their messages. The member item holds the time of the latest wake, and whether it
// is pending.

// PushPaced asks for a wake at the end of the member's wake interval, unless one is pending.
func (w *Waker) PushPaced(ctx context.Context, m *core.Member) error {
	return w.pace(ctx, m, PushBody{Group: m.Group, Member: m.Key})
}

// pace schedules b as a wake, at least Limits.WakeInterval after the previous one. It does nothing if a wake is
// pending and not yet due. A pending wake that is overdue may have lost its job, so b then goes out at once. The
// job is sent before the item is written. In the other order, a crash in between would leave a pending wake without
// a job, and later messages would rely on it.
func (w *Waker) pace(ctx context.Context, m *core.Member, b PushBody) error {
	now := w.env.Now()
	interval := w.env.Limits().WakeInterval
	at := now
	// A stored time that is too far ahead shows that the clock was set back, and clock.Bounded makes it now.
	if wakePending(m) {
		if clock.Bounded(wakeAt(m), now, interval).After(now) {
			return nil
		}
	} else if next := clock.Bounded(wakeAt(m), now, 0).Add(interval); next.After(now) {
		at = next
	}
	b.Paced = true
	b.Due = at.UnixMilli()
	if err := w.jobs.Send(ctx, b, at); err != nil {
		return err
	}
	w.recordWake(ctx, m, at, at.After(now))
	return nil
}

// recordWake writes the time of a wake into the member item. It only logs a failure, which at worst causes an early
// wake.
func (w *Waker) recordWake(ctx context.Context, m *core.Member, at time.Time, pending bool) {
	_, err := w.env.Table.Write(ctx, wakeOp(m, at, pending))
	if err != nil && !sometimes.True(errors.Is(err, table.ErrCondition), "relay: a member changed before its wake was noted") {
		w.env.Log.ErrorContext(ctx, "failed to record a wake", "error", err)
	}
}

// paceLocked calls pace with a freshly read item, under the Waker's own lock for the member. Two jobs of this process
// could otherwise both find no recent wake, and each send one.
func (w *Waker) paceLocked(ctx context.Context, b PushBody) error {
	held, err := w.locks.Lock(ctx, b.Group, b.Member)
	if err != nil {
		return fmt.Errorf("pace a wake in %s: %w", core.ShortGroup(b.Group), err)
	}
	defer held.Unlock()
	m, err := w.members.Get(ctx, b.Group, b.Member)
	if err != nil || m == nil {
		return err
	}
	return w.pace(ctx, m, b)
}

// asPacedWake returns b as the job of a wake that also covers later messages. So it must not end when b's own
// message expires, nor make those messages wait for b's long pauses.
func asPacedWake(b PushBody) PushBody {
	if b.isHinted() {
		b.Message = nil
		b.Seq = anySeq
	}
	b.Began = 0
	return b.withShortPauses()
}

// clearPending records that the job of the wake that was scheduled for due has run. The time alone would not show
// that. If the clock is set back, the wake would seem to be still to come, and new messages would wait for a job
// that has run already.
func (w *Waker) clearPending(ctx context.Context, m *core.Member, due int64) error {
	if !wakePending(m) || wakeAt(m).UnixMilli() != due {
		return nil
	}
	_, err := w.env.Table.Write(ctx, wakeOp(m, wakeAt(m), notPending))
	if err != nil && !sometimes.True(errors.Is(err, table.ErrCondition), "relay: a member changed before its wake came") {
		return fmt.Errorf("record the wake of %s: %w", m.Name(), err)
	}
	return nil
}

// PushAfterCrash requests a push at once, in place of those whose jobs may have died with a process. That push does
// not wait for the wake interval.
func (w *Waker) PushAfterCrash(ctx context.Context, m *core.Member, seq int64) error {
	b := PushBody{Group: m.Group, Member: m.Key, Seq: seq, Paced: true}
	// As in pace, a stored time that is too far ahead counts as now.
	due := clock.Bounded(wakeAt(m), w.env.Now(), w.env.Limits().WakeInterval)
	ahead := due.After(w.env.Now())
	if wakePending(m) && !ahead {
		b.Due = wakeAt(m).UnixMilli() // this push replaces the pending wake
	}
	if err := w.jobs.Send(ctx, b, immediately); err != nil {
		return err
	}
	if !wakePending(m) || !ahead {
		return nil
	}
	// The item says that a wake is pending, but its job has died with the process. Messages that arrive before it is
	// due rely on it and request no wake, so its job must be sent again too.
	b.Due = wakeAt(m).UnixMilli()
	return w.jobs.Send(ctx, b.withoutContent(), due)
}

// notPending is the argument of wakeOp and recordWake for a wake whose job is running, or has run.
const notPending = false

// wakeOp writes the time of the latest wake, unless the member has joined or been recreated since it was read.
func wakeOp(m *core.Member, at time.Time, pending bool) table.Op {
	op := m.WriteOp(table.Attrs{core.AttrWakeAt: table.Number(at.UnixMilli())}, m.IfUnchanged()...)
	if pending {
		op.Set[core.AttrWakePending] = table.Number(1)
	} else {
		op.Remove = []string{core.AttrWakePending}
	}
	return op
}

func wakePending(m *core.Member) bool { return m.Kept(core.AttrWakePending).Num() == 1 }

// WokenSince reports whether a paced wake of m was asked for at t or later.
func WokenSince(m *core.Member, t time.Time) bool { return !wakeAt(m).Before(t) }

// wakeAt returns the due time of the latest wake, past or pending, or the zero time if there is none.
func wakeAt(m *core.Member) time.Time {
	if v := m.Kept(core.AttrWakeAt); v.Kind() != 0 {
		return time.UnixMilli(v.Num())
	}
	return time.Time{}
}
