package relay

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"blindpost/shared/base/backoff"
	"blindpost/shared/base/clock"
	"blindpost/shared/base/sometimes"
	"blindpost/shared/push"
	"blindpost/shared/table"
)

// One policy stands above all providers.
//
//   - A push with content is one per message. Wakes of a member are at least
//     Limits.WakeInterval apart: what comes meanwhile is in the wake at its end. A wake
//     has its time in the member item (attrWake), so that no second one is sent for it, and
//     as long as it waits for that time a mark (attrWakeWaits).
//   - Each attempt looks at the newest state: a member that is connected and answers, or
//     for which nothing waits any more, gets no push.
//   - A push that fails is sent again, later and later, for as long as something waits. A
//     content that has failed a few times becomes a wake, so that the end of an outage is
//     no storm.
//   - The job for a wake is sent before its time is written: a crash in between makes one
//     wake too many, and none too few.

const (
	// The pause after a failed push grows from the first to the last.
	firstRetry = 500 * time.Millisecond
	lastRetry  = 5 * time.Minute
	// invalidRetry is for a push that the provider will hardly take another time.
	invalidRetry = time.Hour
	// contentTries is how often a content is tried before it becomes a wake.
	contentTries = 3
)

// Wake asks for a push to a member for which the frame with a number waits. The push
// comes only if the member is offline then, and if something waits.
func (r *Relay) Wake(ctx context.Context, group, key string, seq int64) error {
	return r.sendJob(ctx, JobPush, "", jobBody{Group: group, Member: key, Seq: seq})
}

// WakeInTurn asks for a push that is a wake, unless one is due already, and sees to it
// that it comes in its turn.
func (r *Relay) WakeInTurn(ctx context.Context, m *Member) error {
	return r.wakeInTurn(ctx, m, jobBody{Group: m.Group, Member: m.Key})
}

func (r *Relay) wakeInTurn(ctx context.Context, m *Member, b jobBody) error {
	now, interval := r.now(), r.Limits().WakeInterval
	at := now
	if m.wakeWaits() {
		if clock.Bounded(m.wakeAt(), now, interval).After(now) {
			return nil
		}
	} else if next := clock.Bounded(m.wakeAt(), now, 0).Add(interval); next.After(now) {
		at = next
	}
	b.InTurn, b.Due = true, at.UnixMilli()
	if err := r.sendJobAt(ctx, JobPush, "", b, at); err != nil {
		return err
	}
	_, err := r.table.Write(ctx, updateWake(m, at, at.After(now)))
	if err != nil && !sometimes.True(errors.Is(err, table.ErrCondition), "relay: a member changed before its wake was noted") {
		r.log.ErrorContext(ctx, "failed to note a wake", "error", err)
	}
	return nil
}

// updateWake makes the operation that notes when a wake of m is due, and whether it waits
// for that.
func updateWake(m *Member, at time.Time, waits bool) table.Op {
	op := UpdateOp(m.Group, m.Key, MemberChange{}, m.IfUnchanged()...)
	op.Set[attrWake] = table.Number(at.UnixMilli())
	if waits {
		op.Set[attrWakeWaits] = table.Number(1)
	} else {
		op.Remove = append(op.Remove, attrWakeWaits)
	}
	return op
}

// wakeComes notes that the wake that was due at a time waits no more. By the clock alone
// nobody could tell: it may have been set back since.
func (r *Relay) wakeComes(ctx context.Context, m *Member, due int64) error {
	if !m.wakeWaits() || m.wakeAt().UnixMilli() != due {
		return nil
	}
	_, err := r.table.Write(ctx, updateWake(m, m.wakeAt(), false))
	if err != nil && !sometimes.True(errors.Is(err, table.ErrCondition), "relay: a member changed before its wake came") {
		return fmt.Errorf("failed to note a wake: %w", err)
	}
	return nil
}

// wakeWaits reports whether a job with the last wake waits for its time.
func (m *Member) wakeWaits() bool { return m.attrs[attrWakeWaits].Num() == 1 }

// wakeAt is when the last wake was due, or is.
func (m *Member) wakeAt() time.Time {
	if v, ok := m.attrs[attrWake]; ok {
		return time.UnixMilli(v.Num())
	}
	return time.Time{}
}

// WakeAgain asks for the pushes that may have been lost with a process.
func (r *Relay) WakeAgain(ctx context.Context, m *Member, seq int64) error {
	b := jobBody{Group: m.Group, Member: m.Key, Seq: seq, InTurn: true}
	last := clock.Bounded(m.wakeAt(), r.now(), r.Limits().WakeInterval)
	ahead := last.After(r.now())
	if m.wakeWaits() && !ahead {
		// This push stands for that wake, and takes its mark away: the clock may be wrong now.
		b.Due = m.wakeAt().UnixMilli()
	}
	if err := r.sendJob(ctx, JobPush, "", b); err != nil {
		return err
	}
	// One was due at last, and until then nobody asks for another.
	b.Tries = contentTries
	if m.wakeWaits() && ahead {
		b.Due = m.wakeAt().UnixMilli()
		return r.sendJobAt(ctx, JobPush, "", b, last)
	}
	return nil
}

// push sends a push to a member that is offline and for which a frame waits.
func (r *Relay) push(ctx context.Context, b jobBody) error {
	m, n, err := r.pushFor(ctx, b)
	if err != nil || m == nil {
		return err
	}
	if n.Kind == push.Wake && !b.InTurn {
		return r.takeTurn(ctx, b)
	}
	return r.send(ctx, m, n, b)
}

// takeTurn lets a push wait for its turn. Of many at once in this process, the second sees
// what the first has noted.
func (r *Relay) takeTurn(ctx context.Context, b jobBody) error {
	held, err := r.innerLocks.Lock(ctx, b.Group, b.Member)
	if err != nil {
		return fmt.Errorf("failed to let a wake wait for its turn: %w", err)
	}
	defer held.Unlock()
	m, err := r.GetMember(ctx, b.Group, b.Member)
	if err != nil || m == nil {
		return err
	}
	return r.wakeInTurn(ctx, m, b)
}

// pushFor makes the push that is wanted now; no member if none is.
func (r *Relay) pushFor(ctx context.Context, b jobBody) (*Member, push.Notification, error) {
	m, err := r.GetMember(ctx, b.Group, b.Member)
	k := r.keeper(b.Group)
	if err == nil && m != nil {
		err = r.wakeComes(ctx, m, b.Due)
	}
	if err != nil || m == nil || k == nil || m.Token == "" || r.distributed && b.Conn != "" && m.WokenUnheard() == b.Seq {
		return nil, push.Notification{}, err
	}
	reachable, err := r.reachable(ctx, m)
	if err != nil || reachable {
		return nil, push.Notification{}, err
	}
	n, ok, err := k.Push(ctx, m, b.Seq)
	if err != nil || !ok {
		return nil, push.Notification{}, err
	}
	n.TokenAt = m.TokenAt
	if b.Tries >= contentTries || push.WakesOnly(r.senderOf(n), n.Platform) {
		n, err = n.AsWake()
	}
	return m, n, err
}

// WebPush is the sender of Web Push, nil if that is off.
func (r *Relay) WebPush() push.WebSender { return r.web }

// senderOf keeps a subscription, which holds a browser's keys, away from APNs, FCM, SNS and gateways.
func (r *Relay) senderOf(n push.Notification) push.Sender {
	switch {
	case !push.IsSubscription(n.Token):
		return r.pusher
	case r.web == nil:
		return push.ByPlatform(nil)
	}
	return r.web
}

func (r *Relay) attemptPush(ctx context.Context, m *Member, n push.Notification) error {
	err := r.senderOf(n).Send(ctx, n)
	r.observe.Pushed(n, err)
	r.Trace(ctx, Trace{Group: m.Group, To: m.Key, What: TrailPushed, Why: push.ResultOf(err)})
	return err
}

// PushNow tries a push to a member once, for at most limit. The error is meant for that member.
func (r *Relay) PushNow(ctx context.Context, m *Member, n push.Notification, limit time.Duration) error {
	short, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	err := r.attemptPush(short, m, n)
	switch f, failed := errors.AsType[*push.Failure](err); {
	case err == nil || errors.Is(err, push.ErrNotConfigured):
		return err
	case failed:
		return errors.New(f.Provider + ": " + f.Reason)
	case errors.Is(err, push.ErrTokenGone):
		_ = r.forgetToken(ctx, m) // else the next push does
		return push.ErrTokenGone
	case short.Err() != nil:
		return errors.New("the push service has not answered in time")
	}
	r.tellPush(ctx, n, err)
	return errors.New("the relay has failed; its log says why")
}

// send sends a push, and again later if it fails.
func (r *Relay) send(ctx context.Context, m *Member, n push.Notification, b jobBody) error {
	err := r.attemptPush(ctx, m, n)
	switch {
	case err == nil:
		r.noteWoken(ctx, m, b)
		return nil
	case ctx.Err() != nil:
		return err
	case errors.Is(err, push.ErrTokenGone):
		return r.forgetToken(ctx, m)
	}
	r.tellPush(ctx, n, err)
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
	// Up to half as long again, so that those that fail together do not come together.
	b.InTurn = n.Kind == push.Wake
	return r.sendJobAt(ctx, JobPush, "", b, r.now().Add(wait+r.jitter(wait/2)))
}

// tellPush tells the operator that phones are not woken, each cause at most once an hour.
func (r *Relay) tellPush(ctx context.Context, n push.Notification, err error) {
	result, level, say := push.ResultOf(err), slog.LevelWarn, "failed to push; the relay tries again"
	switch result {
	case "refused":
		level = slog.LevelError
	case "not_configured":
		say = "a sleeping phone is not woken"
	}
	if r.pushTold.Now(n.Platform, result, r.now()) {
		r.log.LogAttrs(ctx, level, say, slog.String("platform", n.Platform.String()), slog.String("result", result), slog.Any("error", err))
	}
}

// jitter is a random time up to limit.
func (r *Relay) jitter(limit time.Duration) time.Duration {
	var b [8]byte
	if limit <= 0 || r.Random(b[:]) != nil {
		return 0
	}
	return time.Duration(binary.BigEndian.Uint64(b[:]) % uint64(limit))
}

// forgetToken deletes a push token that the provider refuses for good, unless the
// member has another one by now.
func (r *Relay) forgetToken(ctx context.Context, m *Member) error {
	_, err := r.table.Write(ctx, table.Op{
		Action: table.Update,
		Key:    memberKey(m.Group, m.Key),
		Conds:  []table.Cond{table.IfEqual(attrToken, table.String(m.Token))},
		Remove: []string{attrToken},
	})
	if err != nil && !sometimes.True(errors.Is(err, table.ErrCondition), "relay: a refused token was replaced") {
		return fmt.Errorf("failed to forget a push token: %w", err)
	}
	return nil
}

// WakeUnheard asks for a push to a member whose connection, present or last, has given no sign
// of life since a frame, which is kept under a number, was posted to it.
func (r *Relay) WakeUnheard(ctx context.Context, m *Member, seq int64) error {
	if m.Token == "" {
		return nil
	}
	return r.sendJob(ctx, JobPush, "", jobBody{Group: m.Group, Member: m.Key, Seq: seq, Conn: m.Conn})
}

// noteWoken notes that a push was sent that WakeUnheard has asked for. If that fails, there
// may be one more.
func (r *Relay) noteWoken(ctx context.Context, m *Member, b jobBody) {
	if !r.distributed || b.Conn == "" {
		return
	}
	_, err := r.table.Write(ctx, m.WriteOp(table.Attrs{attrUnheard: table.Number(b.Seq)}, m.IfLane()))
	if err != nil && !sometimes.True(errors.Is(err, table.ErrCondition), "relay: a member went during its push") {
		r.log.WarnContext(ctx, "failed to note a push", "error", err)
	}
}

// WokenUnheard is the number of the frame for which the last push was sent that WakeUnheard has
// asked for.
func (m *Member) WokenUnheard() int64 { return m.attrs[attrUnheard].Num() }
