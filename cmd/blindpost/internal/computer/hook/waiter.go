package hook

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"blindpost/cmd/blindpost/internal/computer/agents"
	"blindpost/internal/app/inbox"
)

// A prompt is either a dialog or the end of a turn, when the coding agent has finished its work. It reaches the phone
// as a card, which can be answered, or as a plain notice. The terminal does not show a blocking prompt while the hook
// runs, so when the user comes back, the hook hands the wait over to a detached process and ends.

const (
	// lookEvery is how often a waiting hook looks at files. No system reports a change of a terminal's access time.
	lookEvery = 250 * time.Millisecond
	// contestWait lets a program that may answer a prompt do so before the phone rings.
	contestWait = time.Second
	// leavingTime is how long input in other windows is ignored after a blocking prompt has arrived. The user may be
	// locking the screen in order to leave.
	leavingTime = 5 * time.Second
	// keyUpTime replaces leavingTime without --hold, or if keys in the coding agent's terminal cannot be detected. It
	// only covers the release of the last key.
	keyUpTime = time.Second
	// maxPendingTurn bounds the wait for a sign that a turn has really ended, in case that sign never comes.
	maxPendingTurn = 10 * time.Minute
)

// desk reports whether the user is at the computer. presence.Watch implements it, and documents its methods.
type desk interface {
	Away(idle time.Duration) bool
	Idle(idle time.Duration) (is, known bool)
	ActiveSince(time.Time) bool
	Key() time.Time
	Returned() bool
	SeesKeys() bool
	Untouched() bool
	Ended() bool
}

// Why a wait ends early, beside [inbox.ErrAtTerminal].
var (
	errHandOver = errors.New("the coding agent has to go on while another process waits")
	errEnded    = errors.New("the coding agent has ended")
	errSeen     = errors.New("the user has seen it at the computer")
)

// waiter decides when a prompt rings the phone, and when it is over.
type waiter struct {
	prompt   *agents.Prompt
	headless bool
	// contested says that a program beside the hook may answer the prompt.
	contested bool
	// These are the flags of the same names.
	idle, finishedAfter time.Duration
	hold                bool

	desk  desk
	stage func() agents.Stage
	// removed reports whether a later event has ended the prompt.
	removed func() bool
	// ring shows the card or sends the notice. The end of its context withdraws either.
	ring func(context.Context) error

	started, rang time.Time
	// longGone says that the user had left well before the prompt came.
	longGone bool
	// settled is set by the first of the phone's answer and the withdrawal, so that the other has no effect.
	settled atomic.Bool
}

// run returns errHandOver if the hook has to end although the prompt is not over. The end of ctx means that the
// terminal has answered: that is when coding agents end their hooks.
func (w *waiter) run(ctx context.Context, deadline time.Time) error {
	w.started = time.Now()
	if w.prompt.Blocking && !w.mayBlock() {
		return errHandOver
	}
	idle, known := w.desk.Idle(w.absenceThreshold())
	w.longGone = idle && known

	why := w.waitUntil(ctx, deadline, w.isDue)
	if why == nil {
		var result error
		why, result = w.ringUntilInterrupted(ctx)
		if why == nil && result != nil {
			return result
		}
	}
	if why == nil && w.isDialogNotice() {
		// While this process runs, a catch-all event for the same dialog sends no second notice.
		why = w.waitUntil(ctx, deadline, func() bool { return w.stage() != agents.Shown })
	}
	if errors.Is(why, errHandOver) {
		return why
	}
	return nil
}

// isDialogNotice reports whether the prompt is a dialog that only the terminal can answer.
func (w *waiter) isDialogNotice() bool { return !w.prompt.EndOfTurn && w.prompt.Card == nil }

// absenceThreshold is the time without input after which the user has surely left, and is not just reading.
func (w *waiter) absenceThreshold() time.Duration { return max(w.idle, w.finishedAfter) }

// mayBlock reports whether the hook may keep a prompt from the terminal, so that the phone can answer it.
func (w *waiter) mayBlock() bool {
	if w.prompt.EndOfTurn || w.prompt.Card == nil {
		return false
	}
	if w.headless || w.desk.Away(w.idle) {
		return true
	}
	idle, known := w.desk.Idle(w.idle)
	return known && (idle || w.hold)
}

// waitUntil returns nil when a condition holds, or why the wait has ended before that.
func (w *waiter) waitUntil(ctx context.Context, deadline time.Time, holds func() bool) error {
	for {
		if why := w.interruption(); why != nil {
			return why
		}
		if holds() {
			return nil
		}
		if time.Now().After(deadline) {
			return context.DeadlineExceeded
		}
		select {
		case <-ctx.Done():
			return inbox.ErrAtTerminal
		case <-time.After(lookEvery):
		}
	}
}

// ringUntilInterrupted returns either why it has withdrawn the call, or the call's result.
func (w *waiter) ringUntilInterrupted(ctx context.Context) (why, result error) {
	w.rang = time.Now()
	call, withdraw := context.WithCancelCause(context.WithoutCancel(ctx))
	defer withdraw(nil)
	done := make(chan error, 1)
	var ringing sync.WaitGroup
	ringing.Go(func() { done <- w.ring(call) })
	for why == nil {
		select {
		case result := <-done:
			return nil, result
		case <-ctx.Done():
			why = inbox.ErrAtTerminal
			if w.desk.Ended() {
				why = errEnded
			}
		case <-time.After(lookEvery):
			why = w.interruption()
		}
	}
	if answered := w.settled.Swap(true); answered {
		return nil, <-done
	}
	withdraw(why)
	ringing.Wait() // the call only reports its withdrawal
	return why, nil
}

// isDue reports whether the phone should ring now. A dialog rings even if the user types elsewhere, since it blocks
// the coding agent. The end of a turn waits until they have left.
func (w *waiter) isDue() bool {
	waited := time.Since(w.started)
	if w.isPending(waited) || (w.contested && waited < contestWait) {
		return false
	}
	if w.headless || w.desk.Away(w.idle) {
		return true
	}
	key := w.desk.Key()
	hasOwnDelay := w.prompt.EndOfTurn && w.finishedAfter > 0
	if w.longGone && key.IsZero() && !hasOwnDelay {
		return true
	}
	if !w.prompt.EndOfTurn {
		return waited >= w.idle && time.Since(key) >= w.idle
	}
	idle, _ := w.desk.Idle(w.absenceThreshold())
	return waited >= w.absenceThreshold() && idle
}

// isPending reports whether the coding agent is still working, so that it may not need the user at all.
func (w *waiter) isPending(waited time.Duration) bool {
	if w.prompt.CatchAll || (w.prompt.EndOfTurn && waited >= maxPendingTurn) {
		return false
	}
	return w.stage() == agents.Pending
}

// interruption returns why the hook should stop waiting, or nil.
func (w *waiter) interruption() error {
	if why := w.over(); why != nil {
		return why
	}
	switch {
	case w.headless:
		return nil
	case w.prompt.Blocking && w.wantsPrompt():
		return errHandOver
	case w.prompt.EndOfTurn && w.hasSeenTurn():
		return errSeen
	case w.isDialogNotice() && !w.desk.Key().IsZero() && w.stage() != agents.Shown:
		return errSeen // the key has probably answered the dialog
	}
	return nil
}

// wantsPrompt reports whether the user is at the desk, and so must be shown a prompt that the hook blocks.
func (w *waiter) wantsPrompt() bool {
	if !w.desk.Key().IsZero() {
		return true
	}
	grace := keyUpTime
	if w.hold && w.desk.SeesKeys() {
		grace = leavingTime
	}
	return w.isBackSince(w.started.Add(grace))
}

func (w *waiter) isBackSince(t time.Time) bool { return w.desk.ActiveSince(t) && !w.desk.Away(w.idle) }

// hasSeenTurn reports whether the user has come back since the end of a turn.
func (w *waiter) hasSeenTurn() bool {
	hasRung := !w.rang.IsZero()
	if w.finishedAfter == 0 {
		return !hasRung && !w.desk.Key().IsZero()
	}
	// A notice that is still ringing is waiting for the relay. It is of no use to somebody who is back.
	isQueued := hasRung && w.prompt.Card == nil
	return w.desk.Returned() || (isQueued && w.isBackSince(w.rang))
}

// over returns why the coding agent no longer waits, or nil.
func (w *waiter) over() error {
	if w.desk.Ended() {
		return errEnded
	}
	if w.removed() || w.stage() == agents.Decided {
		return inbox.ErrAtTerminal
	}
	return nil
}

// claimForAnswer reserves the prompt for the phone's answer, so that the card can no longer be withdrawn. It returns
// Late if the prompt is already over, Taken if nothing else can have answered it, and otherwise Passed.
func (w *waiter) claimForAnswer() inbox.Outcome {
	switch {
	case w.over() != nil || w.settled.Swap(true):
		return inbox.Late
	case w.contested:
		return inbox.Passed
	case w.prompt.EndOfTurn || w.prompt.Blocking || w.headless:
		return inbox.Taken
	case w.stage() == agents.Shown && w.desk.Untouched():
		return inbox.Taken
	}
	return inbox.Passed
}
