package relay

import (
	"context"
	"errors"
	"fmt"
	"time"

	"blindpost/shared/base/backoff"
	"blindpost/shared/base/sometimes"
	"blindpost/shared/gateway"
)

// Frame gives a frame to the dialect of its connection.
func (r *Relay) Frame(ctx context.Context, e gateway.FrameEvent) (gateway.FrameResult, error) {
	res, pause, err := r.frame(ctx, e)
	if err == nil && pause > 0 && !r.distributed {
		_ = backoff.Sleep(ctx, pause) // the member is not held, and the frame is handled
	}
	return res, err
}

func (r *Relay) frame(ctx context.Context, e gateway.FrameEvent) (res gateway.FrameResult, pause time.Duration, err error) {
	c, release, err := r.heldForFrame(ctx, e)
	if err != nil {
		return res, 0, err
	}
	defer release()
	if c == nil {
		return res, 0, r.CloseUnknown(ctx, e.Conn)
	}
	c.frame = e.ID
	if c.admitted() && r.awaits(c) {
		if err := r.confirmer(c.Group).HeardFrame(ctx, c, e.At); err != nil {
			return res, 0, err
		}
	}
	d := r.dialect(c.Dialect)
	if d == nil {
		return res, 0, r.CloseUnknown(ctx, e.Conn)
	}
	again := c.Joined() && !c.Admitted // an earlier run of this admission has joined
	res, err = d.Frame(ctx, c, e)
	if sometimes.True(err == nil && again && !c.Admitted, "relay: an earlier run joined and this one is refused") {
		err = r.announceAgain(ctx, c)
	}
	if err == nil && c.memberLeft {
		err = r.closeLost(ctx, c.ID)
	}
	if err == nil {
		r.remember(d, c)
	}
	return res, c.pause, err
}

// CloseUnknown closes a connection that has no record. It may have had one that has expired
// while the clock was ahead, and then no other job looks at it.
func (r *Relay) CloseUnknown(ctx context.Context, id gateway.Conn) error {
	err := r.ForceClose(ctx, id, gateway.CloseInternal, "unknown connection")
	if err != nil && !errors.Is(err, gateway.ErrGone) {
		return fmt.Errorf("failed to close an unknown connection: %w", err)
	}
	return nil
}

// Confirmed lets go of frames that the peer has received.
func (r *Relay) Confirmed(ctx context.Context, e gateway.ConfirmedEvent) error {
	c, release, err := r.HoldConn(ctx, e.Conn)
	if err != nil {
		return err
	}
	defer release()
	if c == nil || !c.Joined() {
		return nil
	}
	k := r.confirmer(c.Group)
	if k == nil {
		return nil
	}
	return k.Confirmed(ctx, c, e.Marks)
}

// Disconnect ends a connection: its front has said so. If that fails, a job tries
// again: no front repeats its report for ever, and our own never does.
func (r *Relay) Disconnect(ctx context.Context, e gateway.DisconnectEvent) error {
	_, err := r.end(ctx, e, false)
	if err != nil {
		err = errors.Join(err, r.endLater(ctx, e.Conn))
	}
	return err
}

// end does all that follows the end of a connection. It may be called again, also
// after a call that has failed or died: the record of the connection is deleted last. e has
// no code if the front has not said so.
// again is as for leave. It reports whether there was a record.
func (r *Relay) end(ctx context.Context, e gateway.DisconnectEvent, again bool) (bool, error) {
	id := e.Conn
	// In turn, because a deleted record says that the frames of all connections before
	// are handled too.
	c, release, err := r.heldInTurn(ctx, id, (*Conn).Joined)
	if err != nil {
		return false, err
	}
	defer release()
	if c == nil {
		return false, nil
	}
	c.EndCode = e.Code
	if c.Joined() && (!c.memberLeft || again) {
		if err := r.hungUp(ctx, c, e); err != nil {
			return true, err
		}
		if err := r.leave(ctx, c, again); err != nil {
			return true, err
		}
	}
	if d, ok := r.dialect(c.Dialect).(Disconnecter); ok {
		if err := d.Disconnected(ctx, c); err != nil {
			return true, err
		}
	}
	if err := r.deleteConn(ctx, id); err != nil {
		return true, err
	}
	if c.Joined() {
		r.observe.Left(c.Dialect, c.Role)
		r.LogGone(ctx, c, c.Group, c.Member, c.Role)
	}
	return true, nil
}

// hungUp takes it for a sign of life that a peer has closed its connection. A front without close
// codes reports some code for what we have closed too; then it says nothing about the peer.
func (r *Relay) hungUp(ctx context.Context, c *Conn, e gateway.DisconnectEvent) error {
	byPeer := e.Code == gateway.CloseNormal || e.Code == gateway.CloseNoStatus
	if !byPeer || c.closed || !r.awaits(c) {
		return nil
	}
	m, err := r.GetMember(ctx, c.Group, c.Member)
	if err != nil || m == nil || m.Conn != c.ID { // it was replaced, and closed by us
		return err
	}
	return r.confirmer(c.Group).Heard(ctx, c, e.At)
}
