package daemon

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/internal/app/inbox"
	"blindpost/shared/base/backoff"
)

const (
	// connectTime is what a ConnectTimeout of zero means in [Options].
	connectTime = 10 * time.Second
	// pollForRoom is how often a [Feed] tries a full outbox again.
	pollForRoom = 250 * time.Millisecond
)

// Feed sends notifications one after another, for a caller that cannot send one again. Its client must have an outbox.
type Feed struct {
	Client Client
	// isBehind says that the relay has not taken one of its notifications, which may still be in the outbox.
	isBehind bool
}

// Notify is [Client.NotifyOrQueue], except that later notifications follow a queued one until the outbox is empty. A
// caller that waited for the relay would overtake the outbox, and in an outage each would take the time to connect.
func (f *Feed) Notify(ctx context.Context, n inbox.Notification, o Options) (Receipt, error) {
	if f.isBehind && !f.Client.isOutboxEmpty(ctx) {
		return f.Client.queueWhenRoom(ctx, n, o)
	}
	receipt, err := f.Client.NotifyOrQueue(ctx, ctx, n, o)
	f.isBehind = receipt.fellBack
	return receipt, err
}

// isOutboxEmpty is false if that is not known.
func (c Client) isOutboxEmpty(ctx context.Context) bool {
	report, err := c.List(ctx)
	return err == nil && (report.Outbox == nil || report.Outbox.Waiting == 0)
}

// queueWhenRoom queues a notification, and waits for room in a full outbox.
func (c Client) queueWhenRoom(ctx context.Context, n inbox.Notification, o Options) (Receipt, error) {
	o.Queue = true
	o.Warn = withoutRepeats(o.Warn)
	began := time.Now()
	patience := sync.OnceValue(func() time.Duration { return c.timeForRoom(ctx, o) })
	for {
		waited := time.Since(began)
		receipt, err := c.Notify(ctx, n, o)
		if !errors.Is(err, ipc.ErrOutboxFull) || waited > patience() {
			return receipt, err
		}
		if backoff.Sleep(ctx, pollForRoom) != nil {
			return receipt, context.Cause(ctx)
		}
	}
}

// timeForRoom is how long a notification would have waited for the relay. It is short while the relay takes nothing,
// because the wait also holds up the program that writes the notifications into a pipe.
func (c Client) timeForRoom(ctx context.Context, o Options) time.Duration {
	wait := cmp.Or(o.ConnectTimeout, connectTime)
	report, err := c.Check(ctx, wait)
	if err != nil || (report.Outbox != nil && report.Outbox.Refusal != "") {
		return wait
	}
	return cmp.Or(o.Timeout, max(NotifyTime, wait))
}
