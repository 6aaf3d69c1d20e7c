package sqs

import (
	"context"
	"time"

	"blindpost/shared/base/backoff"
	"blindpost/shared/base/panics"
)

// Once a message has been delivered ConsumerOptions.MaxAttempts times, it is retried within each delivery.
const (
	// lastRuns is how often the message is run. SQS counts it as received whenever one
	// before it in its group fails, so these may be its only runs, and the cause of a
	// failure may be gone a moment later.
	lastRuns = 3
	// lastPause is the pause after the first of these runs; later pauses double.
	lastPause = 250 * time.Millisecond
)

// lastChance runs a message that may be given up if it fails. left is the number of
// messages of its group that must still run, including itself. They share the remaining
// time, so that none is given up without a run because another hangs.
func (c *Consumer) lastChance(ctx context.Context, m Message, left int, handle func(context.Context, Message) error) error {
	ctx, cancel := withTimeShare(ctx, left)
	defer cancel()
	pause := lastPause
	for n := 1; ; n++ {
		m.Last = n == lastRuns
		parts := 2 // half of the remaining time, so that some is left for the last run
		if m.Last {
			parts = 1
		}
		run, stop := withTimeShare(ctx, parts)
		err := c.attempt(run, m, handle)
		stop()
		if err == nil || m.Last || ctx.Err() != nil {
			return err
		}
		wait(ctx, pause)
		pause *= 2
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
		limit = min(limit, time.Until(end)+c.o.Margin/2)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), limit)
	defer cancel()
	defer panics.Recover(&err, func(v any) { panics.Log(ctx, c.o.Log, "handler panicked", v, "message", m.ID) })
	return c.o.GiveUp(ctx, m)
}

// withTimeShare is a context with one n-th of the remaining time.
func withTimeShare(ctx context.Context, n int) (context.Context, context.CancelFunc) {
	end, ok := ctx.Deadline()
	if !ok || n <= 1 {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, time.Until(end)/time.Duration(n))
}

// wait waits for d, but at most a quarter of the remaining time, to leave time for runs.
func wait(ctx context.Context, d time.Duration) {
	if end, ok := ctx.Deadline(); ok {
		d = min(d, time.Until(end)/4)
	}
	_ = backoff.Sleep(ctx, d) // the next run looks at ctx
}
