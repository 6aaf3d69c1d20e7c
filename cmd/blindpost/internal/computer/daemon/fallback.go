package daemon

import (
	"context"
	"errors"
	"fmt"
	"time"

	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/internal/app/inbox"
)

// lastChance is how long a notification that the outbox cannot keep still waits for the relay.
const lastChance = time.Second

var errNotKept = errors.New("the outbox cannot keep the notification")

// NotifyOrQueue is [Client.Notify] for a caller that cannot pass on a failure. It waits for the relay as usual, but only
// while the context waiting lasts, which must end with ctx. If a later attempt may succeed, it then puts the notification into
// the outbox, and warns. If the outbox cannot keep it, as on a full disk, it waits only a moment more.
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
	queueing, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	warn := o.Warn
	if waiting.Err() == nil { // a wait that was cut short may go on for as long as ctx lasts
		o.Warn = func(w ipc.Warning) {
			warn(w)
			if w.Problem == inbox.NotQueued {
				time.AfterFunc(lastChance, func() { giveUp(errNotKept) })
			}
		}
	}
	receipt, err := c.Notify(queueing, n, o)
	switch {
	case receipt.Queued:
		receipt.fellBack = true
		warn(ipc.Warning{Problem: inbox.Delayed, Text: cause.Error() + "; the notification waits in the outbox"})
	case !errors.Is(err, errNotKept):
	case errors.Is(cause, ipc.ErrUnknown), errors.Is(err, ipc.ErrUnknown):
		err = fmt.Errorf("%w; %w", cause, err)
	default:
		err = fmt.Errorf("%w; %w, so it is lost", cause, err)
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
