package wake

import (
	"errors"
	"time"

	"blindpost/internal/util/sometimes"
	"blindpost/shared/base/backoff"
	"blindpost/shared/push"
)

// This file is the retry policy: what follows a failed push. The table in retry_test.go specifies it by examples.

const (
	// The pause after a failed push doubles from firstRetry to lastRetry.
	firstRetry = 500 * time.Millisecond
	lastRetry  = 5 * time.Minute
	// invalidRetry is the pause after a wake that the provider has rejected as invalid, and is unlikely to accept soon.
	invalidRetry = time.Hour
	// contentTries is how often a push with content is tried before it becomes a wake.
	contentTries = 3
	// The push of a message with hints keeps its content for hintedTries, with pauses of at most
	// hintedRetry, to which jitter adds up to half. So it survives an outage of a minute, and is sent within 12 s of
	// the recovery. Only contentTries of its attempts may go unanswered, unless its urgency is low.
	hintedTries = 12
	hintedRetry = 8 * time.Second
	// maxUnanswered limits the attempts that got no response, since each may have rung the phone.
	// The third waits for unansweredRetry, by which time the HTTP client has replaced a dead
	// connection. That pause then doubles, so the attempts cover a stall of four hours.
	maxUnanswered       = 10
	unansweredRetry     = time.Minute
	lastUnansweredRetry = 128 * time.Minute
)

// retryAction is what happens to a push that has failed.
type retryAction int

const (
	giveUp             retryAction = iota
	tryAgain                       // the push goes on by itself
	takeOverSharedWake             // the push becomes the one wake for all of the member's failing pushes; see shared.go
)

// retryPlan is a decision of planRetry. It is the zero value for giveUp.
type retryPlan struct {
	action retryAction
	next   PushBody      // the job of the next attempt
	wait   time.Duration // the pause before that attempt, to which the caller adds jitter
}

// planRetry decides what follows when job b has sent n, and the sender has returned the error outcome. It reads no
// clock and no item. Whether the push is still needed is decided when the next attempt runs.
func planRetry(b PushBody, n push.Notification, outcome error) retryPlan {
	if errors.Is(outcome, push.ErrTokenGone) || errors.Is(outcome, push.ErrNotConfigured) {
		return retryPlan{action: giveUp}
	}
	next := b.withoutRepeat()
	next.Tries++
	next.Paced = n.Kind == push.Wake // a wake has had its turn in the wake interval, so its retry needs no new one
	// This is decided before an invalid push loses its content below, because a rejection is no sign of an outage.
	outOfTries := !next.mayHaveContent()
	wait := max(push.AfterOf(outcome), backoff.After(next.Tries, firstRetry, b.longestRetry()))

	switch f, ok := errors.AsType[*push.Failure](outcome); {
	case ok && f.Cause == push.Invalid:
		next = next.withoutContent() // a wake is smaller, and may be accepted
		if n.Kind == push.Wake {
			wait = max(wait, invalidRetry)
		}
	case ok && f.MaybeSent:
		next.Unanswered++
		if next.Unanswered > 1 {
			wait = max(wait, backoff.After(next.Unanswered-1, unansweredRetry, lastUnansweredRetry))
		}
	}
	if sometimes.True(next.Unanswered >= maxUnanswered, "relay: the last attempt of a push went unanswered") {
		return retryPlan{action: giveUp}
	}

	// A slow service may deliver every attempt without answering it, and each could ring the phone. So after a few such
	// attempts the push becomes a wake, whose attempts carry one id and sound once. A push of low urgency is exempt,
	// because it must not ring at all, and a wake does.
	stalled := next.Unanswered >= contentTries && !n.LowUrgency
	if (outOfTries || stalled) && !b.isShared() {
		return retryPlan{action: takeOverSharedWake, next: next, wait: wait}
	}
	return retryPlan{action: tryAgain, next: next, wait: wait}
}

// mayHaveContent reports whether the job has tries with content left. Otherwise it sends a wake.
func (b PushBody) mayHaveContent() bool { return b.Tries < b.triesWithContent() }

// withoutContent returns b as a job that sends a wake. The job's JSON has no field for that, so its remaining tries
// with content count as used.
func (b PushBody) withoutContent() PushBody {
	b.Tries = max(b.Tries, b.triesWithContent())
	return b
}

// withShortPauses returns b without the failures that have made its pauses long, and with all unanswered attempts left.
// It keeps up to contentTries failures, so that a wake stays a wake. b must have no hints, for which those are too few.
func (b PushBody) withShortPauses() PushBody {
	b.Tries = min(b.Tries, contentTries)
	b.Unanswered = 0
	return b
}

func (b PushBody) triesWithContent() int {
	if b.isHinted() {
		return hintedTries
	}
	return contentTries
}

func (b PushBody) longestRetry() time.Duration {
	if b.isHinted() {
		return hintedRetry
	}
	return lastRetry
}

// withoutRepeat returns b without the number of a repeated push. The first attempt has recorded that number in the
// mailbox, so a retry that still had it would be taken for a second run of the job, and would send nothing.
func (b PushBody) withoutRepeat() PushBody {
	if b.isHinted() {
		message := *b.Message
		message.Repeat = 0
		b.Message = &message
	}
	return b
}
