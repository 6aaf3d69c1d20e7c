package core

import (
	"context"
	"errors"
	"fmt"

	"blindpost/shared/gateway"
)

// Close closes a connection, if it is still open. If the close cannot be recorded, the connection
// stays open and the caller has to try again.
func (cs *Conns) Close(ctx context.Context, id gateway.Conn, code gateway.CloseCode, reason string) error {
	return closeError(id, cs.closeConn(ctx, id, code, reason, false))
}

// ForceClose closes a connection even if the table fails, and returns the error of the front,
// [gateway.ErrGone] included. It is for a connection whose end cannot confirm a message (it is
// replaced or removed, or its dialect is no [Confirmer]), and for a close that nobody would try again.
func (cs *Conns) ForceClose(ctx context.Context, id gateway.Conn, code gateway.CloseCode, reason string) error {
	return cs.closeConn(ctx, id, code, reason, true)
}

// closeConn is the only caller of the front's Close. API Gateway has no close codes and reports
// 1000 for what we have closed, as for a peer that hangs up, which confirms what was posted to it
// (see confirmByHangUp). So the record says first that the close is ours.
func (cs *Conns) closeConn(ctx context.Context, id gateway.Conn, code gateway.CloseCode, reason string, force bool) error {
	unrecorded := cs.state.recordClose(ctx, cs, id)
	if unrecorded != nil && !force {
		return unrecorded
	}
	err := cs.env.Front.Close(ctx, id, code, reason)
	if unrecorded != nil && err == nil {
		// The Disconnect waits in a queue, so a second try may still come before it.
		if err := cs.state.recordClose(ctx, cs, id); err != nil {
			cs.env.Log.WarnContext(ctx, "failed to record a close", "conn", id, "error", err)
		}
	}
	return err
}

// closeError names the connection in the error of a close, and ignores that it was gone already.
func closeError(id gateway.Conn, err error) error {
	if err == nil || errors.Is(err, gateway.ErrGone) {
		return nil
	}
	return fmt.Errorf("close connection %s: %w", id, err)
}

// CloseUnknown closes a connection without a record. That may have expired while the clock was
// ahead, and then no job would close it.
func (cs *Conns) CloseUnknown(ctx context.Context, id gateway.Conn) error {
	return closeError(id, cs.ForceClose(ctx, id, gateway.CloseInternal, "unknown connection"))
}

// closeLost closes a connection that the front has called gone, in case it is open after all.
func (cs *Conns) closeLost(ctx context.Context, id gateway.Conn) error {
	return closeError(id, cs.ForceClose(ctx, id, gateway.CloseGoingAway, "connection was taken for lost"))
}

const replacedText = "replaced by a newer connection"

func (cs *Conns) closeReplaced(ctx context.Context, dialect string, id gateway.Conn) error {
	return closeError(id, cs.ForceClose(ctx, id, cs.protocols.named(dialect).replacedCode, replacedText))
}

// tryCloseReplaced only logs a failure: Runtime.ensureEnd follows, whose job tries again.
func (cs *Conns) tryCloseReplaced(ctx context.Context, dialect string, id gateway.Conn) {
	if err := cs.closeReplaced(ctx, dialect, id); err != nil {
		cs.env.Log.WarnContext(ctx, "failed to close a replaced connection", "conn", id, "error", err)
	}
}

// CloseReplacedLate closes a connection that was replaced while it was opening and could not be
// closed yet. No other handler would close it, and it would get no frames.
func (cs *Conns) CloseReplacedLate(ctx context.Context, c *Conn) error {
	asked := cs.env.Now()
	err := cs.ForceClose(ctx, c.ID, cs.protocols.named(c.Dialect).replacedCode, replacedText)
	return closeError(c.ID, cs.Unopened(err, c.ID, c.At, asked))
}
