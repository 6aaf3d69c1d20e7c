// Package retry limits and paces the retries of a conditional write that conflicts with other handlers.
package retry

import (
	"cmp"
	"context"
	"iter"
	"time"

	"blindpost/shared/base/backoff"
)

// MaxAttempts is the number of attempts after which a caller gives up with table.ErrBusy.
const MaxAttempts = 64

const (
	// Most conflicts are between two handlers, so the first attempts follow each other at once.
	immediateAttempts = 4
	maxPause          = 500 * time.Millisecond
)

// Policy paces attempts. The zero value never pauses, which suits handlers that share locks.
type Policy struct {
	// Jitter returns a random duration below limit.
	Jitter func(limit time.Duration) time.Duration

	max int
}

// UpTo returns a copy of p that makes the given number of attempts instead of MaxAttempts.
func (p Policy) UpTo(attempts int) Policy {
	p.max = attempts
	return p
}

// Attempts yields the attempts of one operation, counted from 0. The caller continues the loop
// after a conflict, and leaves it otherwise.
func (p Policy) Attempts(ctx context.Context) iter.Seq[int] {
	return func(yield func(int) bool) {
		var began time.Time
		if p.Jitter != nil {
			began = time.Now()
		}
		for attempt := range cmp.Or(p.max, MaxAttempts) {
			p.Pause(ctx, attempt, began)
			if !yield(attempt) {
				return
			}
		}
	}
}

// Pause waits before an attempt, for a random part of the time since the first one began. Without
// it, if twenty handlers retry at once, one in thirty loses every time.
func (p Policy) Pause(ctx context.Context, attempt int, began time.Time) {
	if p.Jitter != nil && attempt >= immediateAttempts {
		_ = backoff.Sleep(ctx, p.Jitter(min(time.Since(began), maxPause))) // if ctx has ended, the attempt fails
	}
}
