package core

import (
	"context"
	"errors"
	"time"

	"blindpost/shared/gateway"
	"blindpost/shared/table"
)

// A connection is lost when the front reports it as gone, but no Disconnect has been handled. On API Gateway that
// event may never come, so two jobs take its place. lostJob takes the member offline, so that it gets
// pushes. endJob follows, closes the socket in case it is still open, and deletes the record. Both are queued
// behind the connection's frames, so that what the peer has sent is still handled.

// ScheduleLeave queues a job that takes m offline, after a post has found its connection gone. A job
// is needed because the caller holds another member's lock. A member that leaves gets a push for its
// stored messages, so a caller that relies on this push must fail with the error, and be retried.
func (s *Sessions) ScheduleLeave(ctx context.Context, m *Member) error {
	b := lostBody{Group: m.Group, Member: m.Key, Conn: m.Conn}
	if err := s.jobs.sendBehindFrames(ctx, m.Conn, b, immediately); err != nil {
		return errors.Join(err, s.runtime.CloseIfOpen(ctx, s.protocols.Of(m.Group).name, m.Conn))
	}
	return nil
}

// ReportLost is ScheduleLeave for a caller that owes no push. It only logs a failure, because the next
// post or the sweeper finds the connection gone again.
func (s *Sessions) ReportLost(ctx context.Context, m *Member) {
	if err := s.ScheduleLeave(ctx, m); err != nil {
		s.env.Log.WarnContext(ctx, "failed to report a lost connection", "error", err)
	}
}

// CloseSlowReader closes a connection to which the handler of another peer has failed to post. API Gateway refuses
// posts for as long as a peer does not read, so a retry of that handler would fail too, and hold up all of the
// sender's later frames. It returns cause if the close fails as well. dialect may be "".
func (s *Sessions) CloseSlowReader(ctx context.Context, dialect string, id gateway.Conn, cause error) error {
	switch err := s.conns.closeConn(ctx, id, gateway.CloseTryLater, "slow reader", stayOpen); {
	case errors.Is(err, gateway.ErrGone):
		s.runtime.EndLost(ctx, dialect, id)
	case err != nil:
		return cause
	}
	s.env.Log.WarnContext(ctx, "failed to post to a peer, its connection is closed", "conn", id, "error", cause)
	return nil
}

// lostJob takes the member of a lost connection offline. The record stays, because frames may still be queued, and
// recLeft tells their handlers that the member has left.
func (s *Sessions) lostJob(ctx context.Context, b lostBody, attempt int) error {
	unlock, err := s.members.Lock(ctx, b.Group, b.Member)
	if err != nil {
		return err
	}
	defer unlock()
	rerun := s.runtime.isRerun(attempt)
	c, err := s.conns.Load(ctx, b.Conn)
	switch {
	case err != nil:
		return err
	case c == nil:
		return s.leaveWithoutRecord(ctx, b, rerun)
	case c.memberLeft && !rerun:
		return nil // several posts have found the connection gone, and the job of another has done the work
	}
	if err := s.leave(ctx, c, rerun); err != nil {
		return err
	}
	// The join of c may have died before it closed the connection that it replaced. The next frame of c would close
	// that one, but a lost connection may send no more.
	if err := s.runtime.closePredecessor(ctx, c); err != nil {
		return err
	}
	if err := s.conns.patch(ctx, b.Conn, table.Op{Set: table.Attrs{recLeft: table.Number(1)}}); err != nil {
		return err
	}
	return s.runtime.ensureEnd(ctx, b.Conn) // the member's next connection waits for that
}

// noRechecksYet makes Runtime.recheckEnded schedule the first recheck.
const noRechecksYet = 0

// leaveWithoutRecord is lostJob for a connection that has no record. Usually the connection has ended, and its member has
// left. But the record may also have expired while the member item still names the connection, and then no Disconnect
// could find the member.
func (s *Sessions) leaveWithoutRecord(ctx context.Context, b lostBody, rerun bool) error {
	if rerun {
		// The earlier run may have written the member item, and died before it told the message store and the group.
		if err := s.leave(ctx, &Conn{ID: b.Conn, Group: b.Group, Member: b.Member}, rerun); err != nil {
			return err
		}
		return s.runtime.recheckEnded(ctx, b.Conn, noRechecksYet)
	}
	left, err := s.tryLeave(ctx, b.Group, b.Member, b.Conn)
	if err != nil || !left {
		return err
	}
	return s.runtime.recheckEnded(ctx, b.Conn, noRechecksYet)
}

// A queue gives up on a job that keeps failing, and the connection would then stay open. So an end job whose close has
// failed closeAttempts times sends a new job in its place, which runs after closeRetry.
const (
	closeAttempts = 3
	closeRetry    = time.Minute
)

// endJob ends a connection whose Disconnect has not come. It may still be open: it was replaced and
// could not be closed, or the front was wrong to call it gone.
func (s *Sessions) endJob(ctx context.Context, b endBody, attempt int) error {
	c, err := s.conns.Load(ctx, b.Conn)
	if err != nil {
		return err
	}
	if c == nil && b.Recheck == 0 { // a recheck expects no record, and closes the connection all the same
		return s.endWithoutRecord(ctx, b, attempt)
	}
	if err := s.closeBeforeEnd(ctx, b, c); err != nil {
		if attempt < closeAttempts {
			return err
		}
		s.env.Log.WarnContext(ctx, "failed to close a connection", "conn", b.Conn, "error", err)
		return s.jobs.sendBehindFrames(ctx, b.Conn, b, s.env.Now().Add(closeRetry))
	}
	if err := s.end(ctx, gateway.DisconnectEvent{Conn: b.Conn}, s.runtime.isRerun(attempt)); err != nil {
		return err
	}
	return s.runtime.recheckEnded(ctx, b.Conn, b.Recheck)
}

// endWithoutRecord is endJob for a connection whose record is deleted or has expired.
func (s *Sessions) endWithoutRecord(ctx context.Context, b endBody, attempt int) error {
	switch {
	case b.isFromSweeper():
		// The sweeper has found this connection in a member item. Without a record, end would not find that member,
		// and it would stay online for ever.
		return s.lostJob(ctx, lostBody{Group: b.Group, Member: b.Member, Conn: b.Conn}, attempt)
	case s.runtime.isRerun(attempt):
		// The earlier run may have deleted the record, and died before it scheduled the first recheck.
		return s.runtime.recheckEnded(ctx, b.Conn, noRechecksYet)
	}
	return nil // the Disconnect has come in time
}

// closeBeforeEnd closes the connection of an end job, with the code that fits the likely cause. c may be nil.
func (s *Sessions) closeBeforeEnd(ctx context.Context, b endBody, c *Conn) error {
	if c == nil {
		return s.conns.closeLost(ctx, "", b.Conn)
	}
	// If nothing shows that a joined connection was found gone, the job presumably comes from the join that has
	// replaced it.
	foundGone := c.memberLeft || b.isFromSweeper()
	if !foundGone && c.Joined() {
		return s.conns.closeReplaced(ctx, c.Dialect, b.Conn)
	}
	return s.conns.closeLost(ctx, c.Dialect, b.Conn)
}
