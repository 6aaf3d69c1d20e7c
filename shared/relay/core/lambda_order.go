package core

import (
	"context"
	"fmt"
	"time"

	"blindpost/internal/util/sometimes"
	"blindpost/shared/base/backoff"
	"blindpost/shared/gateway"
	"blindpost/shared/table"
)

// This file keeps a member's frames in order across a reconnect on Lambda. A client that sends, closes and
// reconnects at once has frames of two connections in flight. Each connection has its own queue, so the newer
// frames could be handled first. They would raise the recipient's fence, and the older frames would then be refused
// and lost.
//
// A connection therefore waits until the record of its predecessor is deleted. That happens only after the
// predecessor's last frame, because the Disconnect, or the job that replaces it, is queued behind that frame.

const (
	// predecessorWait bounds that wait, so that a lost Disconnect does not block the member. A
	// queue needs a second or two to redeliver a frame that has failed.
	predecessorWait = 3 * time.Second
	// The pause between two polls doubles from firstPoll to lastPoll.
	firstPoll = 20 * time.Millisecond
	lastPoll  = 320 * time.Millisecond
)

// lockForEnd also waits for the predecessor. Of three connections in a row, the third waits only for the record of
// the second. If that were deleted while the first still had frames, the third would overtake them.
func (l *lambda) lockForEnd(ctx context.Context, id gateway.Conn) (*Conn, func(), error) {
	return l.lockInOrder(ctx, id, (*Conn).Joined)
}

// lockInOrder is Conns.lockIf after the wait for the predecessor.
func (l *lambda) lockInOrder(ctx context.Context, id gateway.Conn, needsLock func(*Conn) bool) (*Conn, func(), error) {
	writes := l.conns.writes.Load()
	c, err := l.conns.Load(ctx, id)
	if err != nil || c == nil || !needsLock(c) {
		return c, noUnlock, err
	}
	predecessor := c.predecessor
	// Wait before locking: the handler that we wait for may need the lock.
	waited, err := l.awaitPredecessor(ctx, c)
	if err != nil {
		return nil, noUnlock, err
	}
	if waited { // other processes may have changed the record
		writes = l.conns.writes.Load()
		if c, err = l.conns.Load(ctx, id); err != nil || c == nil {
			return nil, noUnlock, err
		}
	}
	c, unlock, err := l.conns.lockLoaded(ctx, c, writes)
	// The wait for this predecessor is over. If the record was read again and names another, a second run of the join
	// has written it, and the next frame has to wait for that one.
	if c != nil && c.predecessor == predecessor {
		c.predecessor = "" // saved with the next change
	}
	return c, unlock, err
}

// awaitPredecessor waits until the predecessor of c has ended, and reports whether that took any time. If the wait
// times out, it closes the predecessor and lets c go on out of turn; see [Conn.OutOfTurn].
func (l *lambda) awaitPredecessor(ctx context.Context, c *Conn) (waited bool, _ error) {
	if c.predecessor == "" {
		return false, nil
	}
	ended, waited, err := l.conns.awaitEnd(ctx, c.predecessor)
	if err != nil {
		return waited, err
	}
	if ended {
		l.state.predecessorEnded(c.ID)
		return waited, nil
	}
	l.env.Log.WarnContext(ctx, "timed out waiting for a replaced connection to end", "conn", c.predecessor, "by", c.ID)
	if err := l.closePredecessor(ctx, c); err != nil {
		return true, err
	}
	// The next frames do not wait again.
	op := table.Op{Set: table.Attrs{recOverdue: table.String(string(c.predecessor))}, Remove: []string{recPredecessor}}
	return true, l.conns.patch(ctx, c.ID, op)
}

// closePredecessor closes the connection that c has replaced, because the join may have died before it did. A peer
// that only listens would never notice: the front still answers its pings. So any handler that finds the
// predecessor still there closes it.
func (l *lambda) closePredecessor(ctx context.Context, c *Conn) error {
	if c.predecessor == "" {
		return nil
	}
	m, err := l.members.Get(ctx, c.Group, c.Member)
	if err != nil {
		return err
	}
	if sometimes.True(m != nil && m.Conn == c.predecessor, "relay: an authentication died before it joined") {
		// The join wrote the record of c, and died before it wrote the member item. So the predecessor is still the
		// member's current connection, and must stay open.
		return nil
	}
	l.conns.tryCloseReplaced(ctx, c.Dialect, c.predecessor)
	return l.ensureEnd(ctx, c.predecessor)
}

// awaitEnd waits until the record of a connection is deleted, for predecessorWait at most.
func (cs *Conns) awaitEnd(ctx context.Context, id gateway.Conn) (ended, waited bool, _ error) {
	var since time.Duration
	for polls := 1; ; polls++ {
		_, found, err := cs.env.Find(ctx, connKey(id), "its record")
		if err != nil {
			return false, false, fmt.Errorf("replaced connection %s: %w", id, err)
		}
		if !found || since >= predecessorWait {
			return !found, since > 0, nil
		}
		pause := backoff.After(polls, firstPoll, lastPoll)
		if err := backoff.Sleep(ctx, pause); err != nil {
			return false, true, err
		}
		since += pause
	}
}

// AwaitOverdue waits once more for the predecessor of c, which is [Conn.OutOfTurn] and has just raised a fence. A
// slow handler of the predecessor may have passed that fence and not posted yet. The fence cannot stop its frame,
// and without this wait the frame of c would overtake it.
func (cs *Conns) AwaitOverdue(ctx context.Context, c *Conn) error {
	_, _, err := cs.awaitEnd(ctx, c.overdue)
	return err
}
