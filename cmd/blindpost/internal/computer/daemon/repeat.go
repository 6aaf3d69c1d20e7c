package daemon

import (
	"context"
	"errors"
	"math"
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
	// A displaced request is repeated until its deadline. Its first pause is long enough for the other copy to finish a
	// notification, and the last attempt gets at least shortestAsk.
	firstAskPause   = 2 * time.Second
	longestAskPause = time.Minute
	shortestAsk     = time.Second
)

// do makes a call that has one result. If the background process ends under the call, other than by opStop, do
// repeats the call through a new process. When ctx ends, the error wraps its cause. If the message of any attempt may
// still arrive, the error says so and matches [ErrUnknown].
func (c Client) do(ctx context.Context, call wireCall) (wireReply, error) {
	var repeats repeatCount
	for {
		began := time.Now()
		r, err := c.attempt(ctx, call)
		if time.Since(began) > longAttempt {
			repeats = repeatCount{}
		}
		f, _ := errors.AsType[*Failure](err)
		firstDoubt := !call.mayHaveLeft && call.isLeftInDoubtBy(f)
		call.mayHaveLeft = call.mayHaveLeft || firstDoubt
		pause, again := call.nextAttempt(f, repeats)
		isDisplacedAsk := f != nil && f.Displaced && call.Op == opAsk
		if isDisplacedAsk && !again {
			return r, call.awaitTimeout(ctx)
		}
		if !again || ctx.Err() != nil {
			return r, call.withDoubt(err)
		}
		repeats.add(f)
		if isDisplacedAsk {
			call.warn(Warning{Problem: Repeated, Text: f.Text + "; asking again with a new card. Jobs that ask at the same time need a state each"})
		} else if call.Op == opAsk {
			call.warn(Warning{Problem: Repeated, Text: f.Text + "; asking again with a new card"})
		} else if call.Op == opNotify && firstDoubt {
			call.warn(Warning{Problem: Repeated, Text: f.Text + "; the notification is sent again, and may arrive twice"})
		}
		if backoff.Sleep(ctx, pause) != nil {
			return r, call.withDoubt(context.Cause(ctx))
		}
	}
}

// repeatCount counts the repetitions of a call by their cause, so that taking turns does not use up those for crashes.
type repeatCount struct{ displaced, ended int }

func (r *repeatCount) add(f *Failure) {
	if f.Displaced {
		r.displaced++
	} else {
		r.ended++
	}
}

// awaitTimeout ends a request that has no time left for another card.
func (call wireCall) awaitTimeout(ctx context.Context) error {
	if backoff.Sleep(ctx, time.Until(call.Deadline)) != nil {
		return call.withDoubt(context.Cause(ctx))
	}
	return &Failure{Text: ErrTimeout.Error(), TimedOut: true}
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
func (call wireCall) nextAttempt(f *Failure, repeats repeatCount) (pause time.Duration, again bool) {
	repeatable := call.Op != opRemove && call.startsProcess()
	if f == nil || !f.Again || !repeatable {
		return 0, false
	}
	left := time.Duration(math.MaxInt64)
	if !call.Deadline.IsZero() {
		left = time.Until(call.Deadline)
	}
	switch {
	case !f.Displaced:
		return 0, repeats.ended < maxRepeats && left > 0
	case call.Op == opAsk:
		pause = spread(min(firstAskPause<<min(repeats.displaced, 10), longestAskPause))
		return min(pause, left/2), left >= 2*shortestAsk
	}
	pause = spread(500 * time.Millisecond << min(repeats.displaced, 4))
	return pause, repeats.displaced < maxTurns && left > pause
}

// spread varies a pause, so that the copies of a state do not come back together.
func spread(pause time.Duration) time.Duration {
	return pause/2 + rand.N(pause+1) //nolint:gosec // it need not be secret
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
