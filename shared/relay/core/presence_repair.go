package core

import (
	"context"
	"time"

	"blindpost/shared/gateway"
)

// This file corrects a member's presence after a handler has announced something false, and has failed or died before
// it could check that. Usually the handler's second run does it. But on Lambda that run may find nothing to go by.
//
// For example, a phone's Disconnect takes it offline, and is held up. A post finds the connection gone, so jobs end it
// too, and delete its record. The phone reconnects, and is announced as online. Now the Disconnect posts "offline", and
// dies. Its second run finds no record, and so no member. Likewise a removal's second run may find the removal marked
// as announced.
//
// So a handler that ends a connection, and sees that another one may be at work on the same member, queues a job for a
// time when both are over. An ordinary connect or disconnect queues none.

// repairAfter is how long an announcement that is under way may still take, with a margin for its last post.
const repairAfter = gateway.MaxHandlerTime + 10*time.Second

// staleEvent is the event that another handler may post too late. Its values are stored in jobs.
type staleEvent int

const (
	staleOffline staleEvent = iota // of the connection's end, or of its member's removal
	staleOnline                    // of the connection's authentication
)

// scheduleRepair queues repairJob for c, which is ending. A caller that announces the member too calls it first, because
// the caller may be the one that dies. In one process the member's lock orders the announcements, so none is stale.
func (p *presence) scheduleRepair(ctx context.Context, c *Conn, stale staleEvent) error {
	if !p.env.Distributed || p.protocols.Of(c.Group).Announcer == nil {
		return nil
	}
	b := presenceBody{Group: c.Group, Member: c.Member, Conn: c.ID, Stale: stale}
	return p.jobs.Send(ctx, b, p.env.Now().Add(repairAfter))
}

// repairJob announces a member again, if what was said about it may have become false. An "offline" stays true until
// the member connects again, so an ordinary revocation is not announced twice.
func (p *presence) repairJob(ctx context.Context, b presenceBody, _ int) error {
	if b.Stale == staleOffline {
		m, err := p.members.Get(ctx, b.Group, b.Member)
		if err != nil || !hasConnectedSince(m, b.Conn) {
			return err
		}
	}
	return p.repair(ctx, &Conn{ID: b.Conn, Group: b.Group, Member: b.Member})
}

// hasConnectedSince reports whether m, which may be nil or a new incarnation, has had another connection after id.
func hasConnectedSince(m *Member, id gateway.Conn) bool {
	if m == nil || m.Epoch == 0 {
		return false
	}
	return m.hasConn() || m.leftWith() != id
}

// repair announces the member of c as it is now, unless c is its connection. It locks the member itself.
func (p *presence) repair(ctx context.Context, c *Conn) error {
	unlock, err := p.members.Lock(ctx, c.Group, c.Member)
	if err != nil {
		return err
	}
	defer unlock()
	m, err := p.members.Get(ctx, c.Group, c.Member)
	switch {
	case err != nil || (m != nil && m.Conn == c.ID):
		return err // the end of the connection will be announced
	case m == nil:
		return p.announceRemoved(ctx, c)
	}
	return p.announce(ctx, c.Group, c.Member, nil) // what the group believes is unknown
}
