package relay

import (
	"context"
	"time"

	"blindpost/shared/base/backoff"
	"blindpost/shared/gateway"
	"blindpost/shared/table"
)

// A client that sends, closes and connects again at once has frames of two connections
// under way. Where frames wait in a queue per connection, those of the second could be
// handled first: they would raise the fences, and the remaining frames of the first
// would be refused. So the second waits until the record of the first is deleted: the
// front reports the end behind the last frame, and if it does not, the job of endLater
// comes behind that frame too.

const (
	// turnWait is how long a frame waits for those of the connection before. A
	// queue that delivers a frame again after a failure needs a second or two.
	turnWait = 3 * time.Second
	// The backoff between two looks doubles from firstLook to lastLook.
	firstLook = 20 * time.Millisecond
	lastLook  = 320 * time.Millisecond
)

// heldInTurn is HoldConn for what must not come before the frames of the connection that
// this one has replaced. It holds only a member that ready says so of.
func (r *Relay) heldInTurn(ctx context.Context, id gateway.Conn, ready func(*Conn) bool) (*Conn, func(), error) {
	written := r.recordsWritten.Load()
	c, err := r.LoadConn(ctx, id)
	if err != nil || c == nil || !ready(c) {
		return c, func() {}, err
	}
	before := c.after
	// Wait before the member is held: a handler that we wait for may have to hold it.
	waited, err := r.awaitTurn(ctx, c)
	if err != nil {
		return nil, func() {}, err
	}
	if waited { // much may have happened, in other processes too
		written = r.recordsWritten.Load()
		if c, err = r.LoadConn(ctx, id); err != nil || c == nil {
			return nil, func() {}, err
		}
	}
	c, release, err := r.holdLoaded(ctx, c, written)
	if c != nil && c.after == before {
		c.after = "" // to be saved with the next change
	}
	return c, release, err
}

// awaitTurn waits until all frames of the connection before c are handled, at most
// turnWait: a lost report must not keep the member from sending for ever. It reports
// whether it had to.
func (r *Relay) awaitTurn(ctx context.Context, c *Conn) (waited bool, _ error) {
	if !r.distributed || c.after == "" {
		return false, nil
	}
	ended, waited, err := r.awaitEnd(ctx, c.after)
	if err != nil {
		return waited, err
	}
	if ended {
		r.unsaved.turnCame(c.ID)
		return waited, nil
	}
	r.log.WarnContext(ctx, "a replaced connection does not end", "conn", c.after, "by", c.ID)
	if err := r.closeBefore(ctx, c); err != nil {
		return true, err
	}
	return true, r.stopWaiting(ctx, c)
}

// awaitEnd waits until the record of a connection is deleted, at most turnWait.
func (r *Relay) awaitEnd(ctx context.Context, id gateway.Conn) (ended, waited bool, _ error) {
	for pause, since := firstLook, time.Duration(0); ; pause = min(2*pause, lastLook) {
		_, found, err := r.Find(ctx, connKey(id), "the record of the connection before")
		if err != nil {
			return false, false, err
		}
		if !found || since >= turnWait {
			return !found, since > 0, nil
		}
		if err := backoff.Sleep(ctx, pause); err != nil {
			return false, true, err
		}
		since += pause
	}
}

// stopWaiting lets the next frames of c be handled without a wait.
func (r *Relay) stopWaiting(ctx context.Context, c *Conn) error {
	return r.changeConn(ctx, c.ID, table.Op{Set: table.Attrs{recOverdue: table.String(string(c.after))}, Remove: []string{recAfter}})
}

// OutOfTurn reports that c has waited in vain, so frames of the connection before may be handled
// beside its own.
func (c *Conn) OutOfTurn() bool { return c.overdue != "" }

// AwaitOverdue gives a handler of the connection before c time to finish, at most turnWait. It is
// for a connection that is out of turn and has just raised a fence: that stops the frames to come,
// but not one that has passed it and is still to be posted.
func (r *Relay) AwaitOverdue(ctx context.Context, c *Conn) error {
	_, _, err := r.awaitEnd(ctx, c.overdue)
	return err
}
