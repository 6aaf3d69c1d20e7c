package sqs

import (
	"context"
	"time"

	"blindpost/internal/util/panics"
	"blindpost/shared/base/backoff"
)

// Once a message has been delivered ConsumerOptions.MaxAttempts times, it is retried within each delivery.
const (
	// lastRuns is how often the message is run. SQS counts it as received whenever one
	// before it in its group fails, so these may be its only runs, and the cause of a
	// failure may be gone a moment later.
	lastRuns = 3
	// lastPause is the pause after the first of these runs; later pauses double, up to longestLastPause.
	lastPause        = 250 * time.Millisecond
	longestLastPause = time.Second
)

// shareOf returns the part of the remaining time that a message gets for its last chance. left is the number of
// messages of its group that must still run, including itself. Some time stays for the others, in case this one hangs.
func (c *Consumer) shareOf(remaining time.Duration, left int) time.Duration {
	if c.o.GiveUp == nil || left == 1 {
		return remaining / time.Duration(left) // without GiveUp, no further delivery may follow
	}
	return mostOf(remaining)
}

func mostOf(d time.Duration) time.Duration { return d / 4 * 3 }

// lastChance runs a message that may be given up if it fails, for at most limit.
func (c *Consumer) lastChance(ctx context.Context, m Message, limit time.Duration, handle func(context.Context, Message) error) error {
	ctx, cancel := shortened(ctx, limit)
	defer cancel()
	for n := 1; ; n++ {
		m.Last = n == lastRuns
		runTime := timeLeft(ctx)
		if !m.Last {
			runTime = mostOf(runTime) // a slow run can finish, and one that hangs leaves time for the next
		}
		run, stop := shortened(ctx, runTime)
		err := c.attempt(run, m, handle)
		stop()
		if err == nil || m.Last || ctx.Err() != nil {
			return err
		}
		wait(ctx, backoff.After(n, lastPause, longestLastPause))
	}
}

// giveUpTime bounds a call of ConsumerOptions.GiveUp, for which the whole batch waits.
const giveUpTime = 4 * time.Second

// giveUp calls ConsumerOptions.GiveUp. The runs may have used up the time of ctx, so the call may take half of the margin too.
func (c *Consumer) giveUp(ctx context.Context, m Message) (givenUp bool, err error) {
	if c.o.GiveUp == nil {
		return false, nil
	}
	limit := giveUpTime
	if end, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(end)+deadlineMargin/2)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), limit)
	defer cancel()
	defer panics.Recover(&err, func(v any) { panics.Log(ctx, c.o.Log, "handler panicked", v, "message", m.ID) })
	return c.o.GiveUp(ctx, m)
}

// timeLeft is 0 for a context without a deadline.
func timeLeft(ctx context.Context) time.Duration {
	end, ok := ctx.Deadline()
	if !ok {
		return 0
	}
	return time.Until(end)
}

// shortened returns a context that ends after d, unless ctx has no deadline.
func shortened(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	if _, ok := ctx.Deadline(); !ok {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, d)
}

// wait waits for d, but at most a quarter of the remaining time, to leave time for runs.
func wait(ctx context.Context, d time.Duration) {
	if end, ok := ctx.Deadline(); ok {
		d = min(d, time.Until(end)/4)
	}
	_ = backoff.Sleep(ctx, d) // the next run looks at ctx
}
