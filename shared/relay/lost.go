package relay

import (
	"context"
	"time"

	"blindpost/shared/gateway"
	"blindpost/shared/table"
)

// A front may say of a living connection that it is gone, to a post or to the sweeper: API
// Gateway has done so. Its member leaves then, and nobody speaks to it there any more. So
// whoever was taken for lost is closed and comes again: by the job that ends it, after its
// next frame, and, if the front denies it then too, by looks later on. Elsewhere a front
// knows what it says, and none of this finds an open connection.

// lookAgain is how long after its end a connection is looked for again, in case the front
// was wrong when it said that it is gone, or could not be closed.
var lookAgain = [...]time.Duration{time.Minute, 30 * time.Minute}

// A queue gives up a job that has failed a few times. So after closeTries the job is sent
// once more, until the front closes the connection or its record has expired.
const (
	closeTries = 3
	closeAgain = time.Minute
)

// endUnreported ends the connection of a job, whose end was not reported. It may still be
// open: it was replaced and could not be closed, or it is not lost. again is as for end.
func (r *Relay) endUnreported(ctx context.Context, b jobBody, attempt int, again bool) error {
	c, err := r.LoadConn(ctx, b.Conn)
	switch {
	case err != nil:
		return err
	case c != nil:
	case b.Tries > 0: // it has ended, for us
	case b.Member != "":
		return r.leaveLost(ctx, b, again)
	case again: // the earlier run may have deleted the record, and died
		return r.lookAgainLater(ctx, b)
	default:
		return nil
	}
	if c != nil && c.Joined() && !c.memberLeft && b.Member == "" {
		err = r.closeOld(ctx, c.Dialect, b.Conn)
	} else {
		err = r.closeLost(ctx, b.Conn)
	}
	if err != nil {
		if attempt < closeTries {
			return err
		}
		r.log.WarnContext(ctx, "failed to close a connection", "conn", b.Conn, "error", err)
		return r.sendJobAt(ctx, jobEnd, string(b.Conn), b, r.now().Add(closeAgain))
	}
	if _, err := r.end(ctx, gateway.DisconnectEvent{Conn: b.Conn}, again); err != nil {
		return err
	}
	return r.lookAgainLater(ctx, b)
}

// lookAgainLater sends the job of the next look for a connection that has ended for us.
func (r *Relay) lookAgainLater(ctx context.Context, b jobBody) error {
	if !r.distributed || b.Tries == len(lookAgain) {
		return nil
	}
	at := r.now().Add(lookAgain[b.Tries])
	return r.sendJobAt(ctx, jobEnd, string(b.Conn), jobBody{Conn: b.Conn, Tries: b.Tries + 1}, at)
}

// leaveLost lets a member leave whose connection is lost. The record of the connection
// stays: frames that have arrived before may still be under way. again is as for leave.
func (r *Relay) leaveLost(ctx context.Context, b jobBody, again bool) error {
	release, err := r.Hold(ctx, b.Group, b.Member)
	if err != nil {
		return err
	}
	defer release()
	c, err := r.LoadConn(ctx, b.Conn)
	if err != nil || (c != nil && c.memberLeft && !again) {
		return err
	}
	if c == nil && !again {
		// Either the connection has ended, or its record has expired.
		if left, err := r.tryLeave(ctx, b.Group, b.Member, b.Conn); err != nil || !left {
			return err
		}
		return r.lookAgainLater(ctx, b)
	}
	if c == nil {
		if err := r.leave(ctx, &Conn{ID: b.Conn, Group: b.Group, Member: b.Member}, again); err != nil {
			return err
		}
		return r.lookAgainLater(ctx, b)
	}
	if err := r.leave(ctx, c, again); err != nil {
		return err
	}
	if r.distributed && c.after != "" {
		// Its admission may have died before it closed that, and its end may never come.
		if err := r.closeBefore(ctx, c); err != nil {
			return err
		}
	}
	if err := r.changeConn(ctx, b.Conn, table.Op{Set: table.Attrs{recLeft: table.Number(1)}}); err != nil || !r.distributed {
		return err
	}
	return r.endLater(ctx, b.Conn) // its end may never be reported, and the next one waits for it
}

// AnswerDenied closes a connection that the front has called gone when it was to be answered, if
// it is open after all. The peer would take later answers for a sign that nothing was refused.
func (r *Relay) AnswerDenied(ctx context.Context, id gateway.Conn) error {
	if !r.distributed {
		return nil
	}
	return r.closeLost(ctx, id)
}
