package core

import (
	"context"
	"errors"
	"time"

	"blindpost/internal/util/sometimes"
	"blindpost/shared/gateway"
)

// Sessions ties connections to members, from Connect to Disconnect. It is the gateway.Handler of the
// relay, and has no state of its own.
type Sessions struct {
	env       *Env
	protocols *Protocols
	jobs      *Jobs
	members   *Members
	conns     *Conns
	runtime   Runtime
	presence  *presence
	counters  ConnectCounters
}

// Frame hands a frame to the protocol of its connection.
func (s *Sessions) Frame(ctx context.Context, e gateway.FrameEvent) (gateway.FrameResult, error) {
	res, pause, err := s.handleFrame(ctx, e)
	if err == nil && pause > 0 {
		s.runtime.pause(ctx, pause) // the member is unlocked by now
	}
	return res, err
}

// handleFrame is the part of Frame during which the member is locked. pause is what the protocol has asked for with
// [Conn.Pause].
func (s *Sessions) handleFrame(ctx context.Context, e gateway.FrameEvent) (res gateway.FrameResult, pause time.Duration, err error) {
	c, unlock, err := s.runtime.lockForFrame(ctx, e)
	if err != nil {
		return res, 0, err
	}
	defer unlock()
	if c == nil {
		return res, 0, s.conns.CloseUnknown(ctx, e.Conn)
	}
	c.frame = e.ID
	if c.isAuthenticatedMember() && s.runtime.AwaitsActivity(c) {
		// The frame is activity, which confirms what was posted before the peer sent it. It may have waited in the socket
		// for MaxWait, and must not confirm what was posted during that time.
		if err := s.protocols.Of(c.Group).Confirmer.HandleFrameActivity(ctx, c, e.At.Add(-e.MaxWait)); err != nil {
			return res, 0, err
		}
	}
	d := s.protocols.named(c.Dialect).Dialect
	if d == nil {
		return res, 0, s.conns.CloseUnknown(ctx, e.Conn)
	}
	res, err = s.dispatchFrame(ctx, d, c, e)
	if err != nil {
		s.conns.state.uncountFrame(c) // the redelivery of this frame is counted again, perhaps by another process
		return res, c.pause, err
	}
	s.runtime.frameHandled(c)
	return res, c.pause, nil
}

// dispatchFrame calls the dialect, and then repairs what an earlier failure has left on this connection.
func (s *Sessions) dispatchFrame(ctx context.Context, d Dialect, c *Conn, e gateway.FrameEvent) (gateway.FrameResult, error) {
	joinedBefore := c.Joined() && !c.Authenticated // in an earlier delivery of this frame
	res, err := d.Frame(ctx, c, e)
	if err != nil {
		return res, err
	}
	if sometimes.True(joinedBefore && !c.Authenticated, "relay: an earlier run joined and this one is refused") {
		// The earlier run may have announced "online" after another handler's "offline", and did not live to correct it.
		// The refused run announces nothing, so the group would stay wrong.
		if err := s.presence.repair(ctx, c); err != nil {
			return res, err
		}
	}
	if c.memberLeft {
		// The front has called this connection gone, so its member is offline and gets no posts. Yet the peer may
		// still be connected. The close makes it reconnect.
		return res, s.conns.closeLost(ctx, c.Dialect, c.ID)
	}
	return res, nil
}

// Confirmed tells the message store which frames the peer has received.
func (s *Sessions) Confirmed(ctx context.Context, e gateway.ConfirmedEvent) error {
	c, unlock, err := s.conns.Lock(ctx, e.Conn)
	if err != nil {
		return err
	}
	defer unlock()
	if c == nil || !c.Joined() {
		return nil
	}
	if k := s.protocols.Of(c.Group).Confirmer; k != nil {
		return k.Confirmed(ctx, c, e.Marks)
	}
	return nil
}

// Announce tells the other members of a group whether a member is online, whatever they were told before. The caller
// has locked the member.
func (s *Sessions) Announce(ctx context.Context, group, key string) error {
	return s.presence.announce(ctx, group, key, nil)
}

// AnnounceJoined is Announce for the member of c. It returns the member as it was read after the announcement,
// which saves the message store a read, or nil if it was not read. members is nil, or the group as the caller has listed
// it after the join. An earlier list could lack a member that has connected meanwhile, and has seen this one as offline.
func (s *Sessions) AnnounceJoined(ctx context.Context, c *Conn, members []*Member) (*Member, error) {
	return s.presence.announceAndRead(ctx, c.Group, c.Member, nil, members)
}

// drainAttempts is the number of failed drains after which a connection is closed, so that its peer
// reconnects.
const drainAttempts = 5

// drainJob has the message store post the backlog of a connection. A queue gives up on a job that keeps failing, and the
// member would then stay draining and get nothing. So the connection is closed first.
func (s *Sessions) drainJob(ctx context.Context, b drainBody, attempt int) error {
	err := s.drain(ctx, b)
	if err == nil || attempt < drainAttempts || errors.Is(err, gateway.ErrNotOpen) {
		return err
	}
	s.env.Log.ErrorContext(ctx, "failed to deliver a peer's backlog; closing its connection", "conn", b.Conn, "error", err)
	return s.conns.Close(ctx, b.Conn, gateway.CloseInternal, "internal error")
}

func (s *Sessions) drain(ctx context.Context, b drainBody) error {
	c, unlock, err := s.conns.Lock(ctx, b.Conn)
	if err != nil {
		return err
	}
	defer unlock()
	if c == nil {
		// Usually it has ended. But a clock that jumped may have expired the record, and then the
		// peer has to reconnect, because nobody else would drain it.
		return s.runtime.closeWithoutRecord(ctx, b)
	}
	if store := s.protocols.Of(c.Group).MessageStore; store != nil {
		c.DrainDue = b.Due
		return store.Drain(ctx, c)
	}
	return nil
}
