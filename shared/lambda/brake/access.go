package brake

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// A permissions boundary or a service control policy can deny the sweeper the API Gateway stages, and only a flood would
// show that. So the sweeper reads the stages beforehand. That proves apigateway:GET, but not apigateway:PATCH.

const (
	// accessPause is the time between two reads, unless the last one was denied.
	accessPause = time.Hour
	// accessTimeout bounds the delay of the sweep, which follows the brake.
	accessTimeout = 5 * time.Second
	// lastingDenials is how many denials in a row cause a warning. The permissions of a new role can start late.
	lastingDenials = 3
	// maxDenialLength is in characters. It keeps the item within one write unit.
	maxDenialLength = 500
)

// deniedError says that the sweeper's role lacks a permission.
type deniedError struct{ reason string }

func (e deniedError) Error() string { return e.reason }

// access is the result of the last reads of the stages. It is stored, because a process may not live for an hour.
type access struct {
	readAt  time.Time
	denials int64  // in a row, up to lastingDenials
	denial  string // AWS's reason for the last one that was counted
}

func (a access) isZero() bool { return a.readAt.IsZero() }

func (a access) isDue(now time.Time) bool {
	waited := now.Sub(a.readAt)
	return a.denials > 0 || waited < 0 || waited >= accessPause
}

// after adds the result of a read. A lasting denial changes nothing, and so costs no write.
func (a access) after(err error, now time.Time) access {
	denied, isDenied := errors.AsType[deniedError](err)
	switch {
	case isDenied && a.denials < lastingDenials:
		return access{readAt: now, denials: a.denials + 1, denial: fmt.Sprintf("%.*s", maxDenialLength, denied.reason)}
	case err != nil && a.denials > 0: // a timeout does not show that the denial has ended
		return a
	}
	return access{readAt: now}
}

// checkAccess reads the stages if that is due, and stores the result. It fails no run, because the relay works regardless.
func (b *Brake) checkAccess(ctx context.Context, it *item) {
	now := b.Now()
	next := it.access
	switch {
	case !b.On || it.closed() == allAPIs:
		next = access{} // the result would be out of date by the time the brake counts again
	case it.access.isDue(now):
		next = it.access.after(b.readStages(ctx), now)
	}
	if next == it.access {
		return
	}
	if next.denials == lastingDenials {
		b.Log.WarnContext(ctx, "the spending brake cannot close the relay", "error", next.denial)
	}
	it.access = next
	_ = b.save(ctx, it) // without the write, the next run reads the stages again
}

func (b *Brake) readStages(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, accessTimeout)
	defer cancel()
	return b.Service.Read(ctx)
}
