package core

import (
	"context"
	"errors"

	"blindpost/shared/gateway"
)

// A close notice is a last frame that tells a peer its close code, because API Gateway turns every code into 1000.
// Only a peer that has asked for it gets one.

// postCloseNotice posts the close notice, if the peer wants and needs one. c is nil if there is no record, and
// always in one process, whose front sends real close codes. A failure does not hold up the close: the peer then
// reconnects, and is refused or replaced again.
func (cs *Conns) postCloseNotice(ctx context.Context, c *Conn, code gateway.CloseCode, reason string) {
	if c == nil || !c.WantsCloseNotice {
		return
	}
	notice := cs.protocols.named(c.Dialect).CloseNotice
	if notice == nil {
		return
	}
	ctx, cancel := withHalfTheTime(ctx)
	defer cancel()
	due, err := cs.closeNoticeDue(ctx, c, code)
	if due {
		const noMark = 0 // nothing waits for a confirmation
		_, err = cs.env.Front.Post(ctx, c.ID, notice(code, reason).Message(noMark))
	}
	if err != nil && !errors.Is(err, gateway.ErrGone) {
		cs.env.Log.WarnContext(ctx, "failed to tell a peer why it is closed", "conn", c.ID, "error", err)
	}
}

// closeNoticeDue reports whether the peer needs to know the close code, because simply reconnecting would be
// the wrong reaction to it.
func (cs *Conns) closeNoticeDue(ctx context.Context, c *Conn, code gateway.CloseCode) (bool, error) {
	switch code {
	case gateway.ClosePolicy, gateway.CloseTooLarge, gateway.CloseSuspended, gateway.CloseRevoked, gateway.CloseService:
		return true, nil
	case gateway.CloseReplaced:
		return cs.hasNewerConnection(ctx, c)
	}
	return false, nil
}

// hasNewerConnection reports whether the member of c has a connection that was opened after c. A peer that
// hears "replaced" stops for good. That must not happen because the Auth of a connection that the same peer
// has abandoned was handled late, or because the front has wrongly called c gone.
func (cs *Conns) hasNewerConnection(ctx context.Context, c *Conn) (bool, error) {
	if !c.Joined() {
		return false, nil
	}
	m, err := cs.members.Get(ctx, c.Group, c.Member)
	if err != nil || m == nil {
		return false, err
	}
	return m.hasConn() && m.attrs[attrConnAt].Num() > c.At.UnixMilli(), nil
}
