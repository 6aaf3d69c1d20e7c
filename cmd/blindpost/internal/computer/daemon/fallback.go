package daemon

import (
	"context"
	"errors"

	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/internal/app/inbox"
)

// NotifyOrQueue is [Client.Notify] for a caller that cannot pass on a failure. It waits for the relay as usual, but only
// while the context waiting lasts, which must end with ctx. If a later attempt may succeed, it then puts the notification into
// the outbox, and warns.
func (c Client) NotifyOrQueue(ctx, waiting context.Context, n inbox.Notification, o Options) (Receipt, error) {
	o.noteID = newNoteID() // the first call may have sent it
	o.Warn = withoutRepeats(o.Warn)
	receipt, cause := c.Notify(waiting, n, o)
	if cause == nil || ctx.Err() != nil {
		return receipt, cause
	}
	if f, ok := errors.AsType[*ipc.Failure](cause); ok && len(f.Unreached) > 0 {
		o.Phones = f.Unreached
	} else if !errors.Is(cause, ipc.ErrUnavailable) && !errors.Is(cause, ipc.ErrRateLimited) && waiting.Err() == nil {
		return receipt, cause
	}
	o.Queue = true
	receipt, err := c.Notify(ctx, n, o)
	if receipt.Queued {
		o.Warn(ipc.Warning{Problem: inbox.Delayed, Text: cause.Error() + "; the notification waits in the outbox"})
	}
	return receipt, err
}

// withoutRepeats returns a function that passes each warning to warn only once. warn may be nil.
func withoutRepeats(warn func(ipc.Warning)) func(ipc.Warning) {
	given := make(map[ipc.Warning]bool)
	return func(w ipc.Warning) {
		if warn != nil && !given[w] {
			given[w] = true
			warn(w)
		}
	}
}
