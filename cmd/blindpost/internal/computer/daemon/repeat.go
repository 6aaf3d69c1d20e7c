package daemon

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"blindpost/internal/inbox"
	"blindpost/shared/base/backoff"
)

const (
	// maxRepeats bounds how often a call is repeated in a row, because each new card rings. After an attempt
	// that has lasted for longAttempt, the count begins again.
	maxRepeats  = 3
	longAttempt = 5 * time.Minute
	// maxTurns replaces maxRepeats for a displaced call that is not a request, and so only waits for its turn.
	maxTurns = 40
)

// do makes a call that has one result. If the background process ends under the call, other than by opStop, do
// repeats the call through a new process. When ctx ends, the error wraps its cause. If the message of any attempt may
// still arrive, the error says so and matches [ErrUnknown].
func (c Client) do(ctx context.Context, call wireCall) (wireReply, error) {
	for repeats := 0; ; repeats++ {
		began := time.Now()
		r, err := c.attempt(ctx, call)
		if time.Since(began) > longAttempt {
			repeats = 0
		}
		f, _ := errors.AsType[*Failure](err)
		firstDoubt := !call.mayHaveLeft && call.isLeftInDoubtBy(f)
		call.mayHaveLeft = call.mayHaveLeft || firstDoubt
		pause, again := call.nextAttempt(f, repeats)
		if !again || ctx.Err() != nil {
			return r, call.withDoubt(err)
		}
		if call.Op == opAsk {
			call.warn(Warning{Problem: Repeated, Text: f.Text + "; asking again with a new card"})
		} else if call.Op == opNotify && firstDoubt {
			call.warn(Warning{Problem: Repeated, Text: f.Text + "; the notification is sent again, and may arrive twice"})
		}
		if backoff.Sleep(ctx, pause) != nil {
			return r, call.withDoubt(context.Cause(ctx))
		}
	}
}

// sends reports whether the call gives the relay something that has an effect on a phone.
func (call wireCall) sends() bool {
	changesAlarm := call.Alarms != nil && *call.Alarms != wireAlarms{}
	return call.Op == opAsk || call.Op == opNotify || changesAlarm
}

// isLeftInDoubtBy reports whether a process has ended under the call when its message may have left. Only for a
// notification does every release say whether that is so.
func (call wireCall) isLeftInDoubtBy(f *Failure) bool {
	if f == nil || !f.Again || !call.sends() {
		return false
	}
	return f.Unknown || call.Op != opNotify
}

// withDoubt completes the error of a call whose message may still arrive.
func (call wireCall) withDoubt(err error) error {
	f, isFailure := errors.AsType[*Failure](err)
	saysSo := isFailure && f.Unknown && !f.Again && call.Op == opAlarms // the process keeps trying
	hasExpired := errors.Is(err, ErrTimeout)                            // so have the cards of earlier attempts
	if err == nil || !call.sends() || saysSo || hasExpired {
		return err
	}
	if call.mayHaveLeft {
		err = inbox.MarkUnknown(err)
	}
	return sayIfUnknown(err)
}

// nextAttempt reports whether a call that has failed is made again, and after what pause.
func (call wireCall) nextAttempt(f *Failure, repeats int) (pause time.Duration, again bool) {
	repeatable := call.Op != opRemove && call.startsProcess()
	if f == nil || !f.Again || !repeatable {
		return 0, false
	}
	limit := maxRepeats
	switch {
	case f.Displaced && call.Op == opAsk:
		pause = 2 * time.Second << repeats // long enough for the other copy to finish a notification
	case f.Displaced:
		limit = maxTurns
		pause = 500 * time.Millisecond << min(repeats, 4)
	}
	pause = pause/2 + rand.N(pause+1) //nolint:gosec // it only spreads the copies out
	hasTime := call.Deadline.IsZero() || time.Until(call.Deadline) > pause
	return pause, repeats < limit && hasTime
}

// attempt makes a call through one background process.
func (c Client) attempt(ctx context.Context, call wireCall) (wireReply, error) {
	conn, err := c.open(ctx, call)
	if errors.Is(err, ErrOlderProcess) {
		return wireReply{}, c.noticeInstead(ctx, call)
	}
	if err != nil {
		return wireReply{}, err
	}
	defer conn.close()
	r, err := conn.last(call)
	var failed error
	if r.Failure != nil {
		failed = r.Failure
	}
	interrupted := ctx.Err() != nil
	outcomeUnknown := call.sends() && (err != nil || errors.Is(failed, ErrUnknown))
	switch {
	case interrupted && outcomeUnknown:
		return wireReply{}, inbox.MarkUnknown(context.Cause(ctx))
	case interrupted && (call.Op == opAsk || !r.Done):
		return wireReply{}, context.Cause(ctx)
	case err != nil && outcomeUnknown:
		return wireReply{}, inbox.MarkUnknown(err)
	case err != nil:
		return wireReply{}, err
	case errors.Is(failed, ErrTooLarge) && call.Op == opAsk && conn.protocol == firstProtocol:
		return wireReply{}, c.noticeInstead(ctx, call)
	case failed != nil:
		return wireReply{}, failed
	case !r.Done:
		return wireReply{}, errUnexpectedReply
	}
	if call.Confirm {
		_ = conn.send(wireVerdict{Outcome: call.confirm(r)}) // only the phone's receipt depends on it
	}
	if call.Op == opStop {
		_, _ = conn.read() // the connection ends when the state is free
	}
	return r, nil
}
