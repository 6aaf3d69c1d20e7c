package relay

import (
	"context"
	"errors"
	"fmt"
	"time"

	"blindpost/shared/base/sometimes"
	"blindpost/shared/gateway"
)

// A peer that only listens does not notice that its connection was replaced: nothing
// reaches it there, and the front answers its pings. So the connection is closed until
// that has succeeded. Where handlers share a process, the first try succeeds. Otherwise:
//
//   - If the front fails, the job that ends the connection tries again.
//   - If the handler dies, or is told that its join has failed although it was written, the
//     next run that waits in vain for the end of the replaced connection closes it (see
//     awaitTurn): that of a frame of the new connection, or of its end.

// endAfter is how long a front has to report the end of a connection, before a job
// ends it.
const endAfter = time.Second

// closeReplaced closes a connection that was replaced. If the front fails, only a missing
// job to try again is an error.
func (r *Relay) closeReplaced(ctx context.Context, dialect string, id gateway.Conn) error {
	if err := r.closeOld(ctx, dialect, id); err != nil {
		r.log.WarnContext(ctx, "failed to close a replaced connection", "conn", id, "error", err)
	}
	if !r.distributed {
		return nil
	}
	// The job is also for an end that is never reported: the new one waits for it.
	return r.endLater(ctx, id)
}

// closeBefore closes the connection before c, unless c has not replaced it after all.
func (r *Relay) closeBefore(ctx context.Context, c *Conn) error {
	m, err := r.GetMember(ctx, c.Group, c.Member)
	if err != nil {
		return err
	}
	if sometimes.True(m != nil && m.Conn == c.after, "relay: an admission died before it joined") {
		return nil // the admission of c has died before it joined
	}
	return r.closeReplaced(ctx, c.Dialect, c.after)
}

// CloseReplacedLate closes a connection that was replaced while it was being opened, when it
// could not be closed yet. No other handler would close it, and it would get no frames.
func (r *Relay) CloseReplacedLate(ctx context.Context, c *Conn) error {
	looked := r.now()
	err := r.Unopened(r.ForceClose(ctx, c.ID, r.replacedCode(c.Dialect), replacedText), c.ID, c.At, looked)
	if err != nil && !errors.Is(err, gateway.ErrGone) {
		return fmt.Errorf("failed to close a replaced connection: %w", err)
	}
	return nil
}

const replacedText = "replaced by a newer connection"

func (r *Relay) replacedCode(dialect string) gateway.CloseCode {
	if d, ok := r.dialect(dialect).(Replacer); ok {
		return d.ReplacedCode()
	}
	return gateway.CloseReplaced
}

// closeOld closes a connection, if it is still open, with the code for those that were
// replaced.
func (r *Relay) closeOld(ctx context.Context, dialect string, id gateway.Conn) error {
	err := r.ForceClose(ctx, id, r.replacedCode(dialect), replacedText)
	if err != nil && !errors.Is(err, gateway.ErrGone) {
		return fmt.Errorf("failed to close a replaced connection: %w", err)
	}
	return nil
}

// endLater sends a job that ends a connection, unless a Disconnect does so before.
func (r *Relay) endLater(ctx context.Context, id gateway.Conn) error {
	return r.sendJobAt(ctx, jobEnd, string(id), jobBody{Conn: id}, r.now().Add(endAfter))
}

// EndLost sends a job that closes and ends a connection that the front calls gone, unless it
// has ended. It is for those behind which no member stands that has to leave, see ReportLost.
func (r *Relay) EndLost(ctx context.Context, id gateway.Conn) {
	if !r.distributed {
		return // its Disconnect follows
	}
	c, err := r.LoadConn(ctx, id)
	if err != nil || c != nil {
		err = errors.Join(err, r.endLater(ctx, id))
	}
	if err != nil {
		err = errors.Join(err, r.closeLost(ctx, id)) // the caller forgets it, so nobody else would
		r.log.WarnContext(ctx, "failed to report a lost connection", "error", err)
	}
}

// CloseSlowReader closes a connection to which the handler of another peer has failed to post.
// API Gateway refuses posts for as long as a peer does not read, so a second run of that handler
// would fail too, and hold up all frames behind it. The error is cause if the close fails as well.
func (r *Relay) CloseSlowReader(ctx context.Context, id gateway.Conn, cause error) error {
	switch err := r.closeConn(ctx, id, gateway.CloseTryLater, "slow reader", false); {
	case errors.Is(err, gateway.ErrGone):
		r.EndLost(ctx, id)
	case err != nil:
		return cause
	}
	r.log.WarnContext(ctx, "failed to post to a peer, its connection is closed", "conn", id, "error", cause)
	return nil
}

// closeLost closes a connection that was taken for lost, if it is open after all.
func (r *Relay) closeLost(ctx context.Context, id gateway.Conn) error {
	err := r.ForceClose(ctx, id, gateway.CloseGoingAway, "connection was taken for lost")
	if err != nil && !errors.Is(err, gateway.ErrGone) {
		return fmt.Errorf("failed to close a lost connection: %w", err)
	}
	return nil
}
