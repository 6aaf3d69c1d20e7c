package core

import (
	"context"
	"errors"
	"fmt"
	"time"

	"blindpost/shared/gateway"
)

// This file closes connections. A close has two steps: the relay writes into the record that the close is its own,
// and then the front closes the socket.
//
// The first step is for API Gateway, which reports code 1000 no matter which side has closed. A close by the peer
// counts as evidence that it has received what was posted (see confirmByPeerClose). If the relay closed the
// connection of a phone that has lost its network, and the Disconnect found no such record, messages that never
// arrived would be deleted. In one process the first step does nothing.

// ifUnrecorded says what a close does if it cannot write the record.
type ifUnrecorded int

const (
	stayOpen    ifUnrecorded = iota // return the error, and leave the connection open
	recordByJob                     // close, after a job for the write is queued ahead of the Disconnect
	closeAnyway                     // close without the write
)

// Close closes a connection, if it is still open. If the close cannot be recorded, the connection
// stays open and the caller has to try again.
func (cs *Conns) Close(ctx context.Context, id gateway.Conn, code gateway.CloseCode, reason string) error {
	return closeError(id, cs.closeConn(ctx, id, code, reason, stayOpen))
}

// Abort is Close for a connection that has to end even while the table is down. A job that is queued
// ahead of the Disconnect then records the close. The connection stays open if the queue fails too.
func (cs *Conns) Abort(ctx context.Context, id gateway.Conn, code gateway.CloseCode, reason string) error {
	return closeError(id, cs.closeConn(ctx, id, code, reason, recordByJob))
}

// ForceClose closes a connection even if that cannot be recorded, and returns the error of the front,
// [gateway.ErrGone] included. It is only for a connection whose end cannot confirm a message: it is
// replaced or removed, or its dialect has no [Confirmer].
func (cs *Conns) ForceClose(ctx context.Context, id gateway.Conn, code gateway.CloseCode, reason string) error {
	return cs.closeConn(ctx, id, code, reason, closeAnyway)
}

// closeConn is the only caller of the front's Close.
func (cs *Conns) closeConn(ctx context.Context, id gateway.Conn, code gateway.CloseCode, reason string, fallback ifUnrecorded) error {
	c, unrecorded := cs.state.recordClose(ctx, cs, id)
	switch {
	case unrecorded == nil:
		cs.postCloseNotice(ctx, c, code, reason)
	case fallback == stayOpen:
		return unrecorded
	case fallback == recordByJob:
		if err := cs.jobs.sendBehindFrames(ctx, id, closedBody{Conn: id}, immediately); err != nil {
			return errors.Join(unrecorded, err)
		}
	}
	return cs.env.Front.Close(ctx, id, code, reason)
}

// closedJob records a close that Abort could not. It is queued with the connection's frames, so it runs before the
// Disconnect that the close has caused.
func (cs *Conns) closedJob(ctx context.Context, b closedBody, _ int) error {
	_, err := cs.state.recordClose(ctx, cs, b.Conn)
	return err
}

// withHalfTheTime gives a step before a close half of the time that ctx has left. A table or a front that hangs
// would otherwise use up the handler's deadline, and the close itself would never be tried.
func withHalfTheTime(ctx context.Context) (context.Context, context.CancelFunc) {
	deadline, ok := ctx.Deadline()
	if !ok {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, time.Until(deadline)/2)
}

// closeError names the connection in the error of a close, and ignores that it was gone already.
func closeError(id gateway.Conn, err error) error {
	if err == nil || errors.Is(err, gateway.ErrGone) {
		return nil
	}
	return fmt.Errorf("close connection %s: %w", id, err)
}

// CloseUnknown closes a connection that has no record. Usually it has ended already. But the record of an open
// connection may have expired while the clock was ahead. The relay could then never serve that peer, and nothing
// else would close its connection.
func (cs *Conns) CloseUnknown(ctx context.Context, id gateway.Conn) error {
	return closeError(id, cs.ForceClose(ctx, id, gateway.CloseInternal, "unknown connection"))
}

// closeLost closes a connection that the front has called gone, in case it is open after all. dialect may be "".
//
// API Gateway wrongly calls an Aelos viewer gone, so the viewer leaves the roster. The queue is throttled and the table
// is busy, so Abort would leave it open, and it would wait for frames for ever. Only a Confirmer needs the record of the
// close, so the connection of any other known dialect is closed without it.
func (cs *Conns) closeLost(ctx context.Context, dialect string, id gateway.Conn) error {
	const reason = "connection was taken for lost"
	if p := cs.protocols.named(dialect); p != noProtocol && p.Confirmer == nil {
		return closeError(id, cs.ForceClose(ctx, id, gateway.CloseGoingAway, reason))
	}
	return cs.Abort(ctx, id, gateway.CloseGoingAway, reason)
}

const replacedText = "replaced by a newer connection"

// closeReplaced closes a replaced connection. It uses Abort and not ForceClose, because endJob only presumes that a
// connection was replaced. If it is still current, an unrecorded close would confirm its messages.
func (cs *Conns) closeReplaced(ctx context.Context, dialect string, id gateway.Conn) error {
	return cs.Abort(ctx, id, cs.protocols.named(dialect).ReplacedCode, replacedText)
}

// tryCloseReplaced calls closeReplaced and only logs a failure. The caller goes on to
// Runtime.ensureEnd, whose job retries the close.
func (cs *Conns) tryCloseReplaced(ctx context.Context, dialect string, id gateway.Conn) {
	if err := cs.closeReplaced(ctx, dialect, id); err != nil {
		cs.env.Log.WarnContext(ctx, "failed to close a replaced connection", "conn", id, "error", err)
	}
}

// CloseReplacedLate closes a connection that was replaced while it was opening. A device joins during its Connect,
// and a second connection replaces it before that Connect has returned. The front calls the first one gone, so its
// close has no effect, and it then opens without ever getting a frame. The result is gateway.ErrNotOpen if it is
// still too early.
func (cs *Conns) CloseReplacedLate(ctx context.Context, c *Conn) error {
	asked := cs.env.Now()
	err := cs.ForceClose(ctx, c.ID, cs.protocols.named(c.Dialect).ReplacedCode, replacedText)
	return closeError(c.ID, cs.Unopened(err, c.ID, c.At, asked))
}
