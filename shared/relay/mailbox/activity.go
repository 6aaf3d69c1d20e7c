package mailbox

import (
	"context"
	"errors"
	"slices"
	"time"

	"blindpost/shared/base/sometimes"
	"blindpost/shared/gateway"
	"blindpost/shared/internal/core"
	"blindpost/shared/table"
)

// Inferred delivery on AWS, for peers that do not acknowledge. API Gateway accepts frames for a peer
// whose network has vanished, for minutes, and confirms none (gateway.Sent). So the postLog records
// each post in the connection's record, and later activity of the peer confirms it, as a pong does in
// the binary. Activity is one of these:
//
//   - A frame of the peer, or its own close, that arrives at least maxTransit after the post.
//   - The last activity that GetConnection reports. A job asks for it two minutes after the first post
//     of a burst. Our own posts may count as activity there [unverified], so the time must lie
//     ownPostMargin after all of them. If every post moves that time and no ping of the peer does, only
//     frames count.
//
// If the job finds no activity, the member gets a push; see pushUnconfirmed. What is unconfirmed when the
// connection ends stays in the queue for the next one. A post is recorded after it was made, so a handler
// that dies in between causes a duplicate.

// Awaits reports whether anything that was posted to a connection waits for activity.
func (b *Mailbox) Awaits(c *core.Conn) bool { return len(postRecordsOf(c)) > 0 }

// Silent reports whether that activity is overdue, of a connection that awaits one.
func (b *Mailbox) Silent(c *core.Conn) bool {
	return postRecordsOf(c).age(b.core.Now()) >= activityTimeout
}

// HeardFrame takes a frame for activity. What is posted in answer to it is none.
func (b *Mailbox) HeardFrame(ctx context.Context, c *core.Conn, at time.Time) error {
	if err := b.Heard(ctx, c, at); err != nil || !b.Awaits(c) {
		return err
	}
	return b.postLog.recordOwnPost(ctx, c.ID)
}

// Heard confirms what was posted to a connection long enough before activity. One that
// lies ahead is none: by which clock it is later than a post, nobody knows.
func (b *Mailbox) Heard(ctx context.Context, c *core.Conn, at time.Time) error {
	if c.Left() || at.After(b.core.Now().Add(maxTransit)) {
		return nil
	}
	var marks []uint64
	var names []string
	for _, n := range postRecordsOf(c) {
		if n.at.Add(maxTransit).Before(at) {
			for _, mark := range n.marks {
				if !slices.Contains(marks, mark) { // it was posted twice
					marks = append(marks, mark)
				}
			}
			names = append(names, n.name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	if err := b.Confirmed(ctx, c, marks); err != nil {
		return err
	}
	return b.core.Conns.DropKept(ctx, c, names)
}

// LookForSign asks the front whether a connection has been active since something was posted to
// it, and sees to the next look.
func (b *Mailbox) LookForSign(ctx context.Context, c *core.Conn, waited time.Duration) error {
	if b.Awaits(c) {
		var err error
		if c, err = b.pollActivity(ctx, c); err != nil || c == nil {
			return err
		}
	}
	if !b.Awaits(c) {
		// Somebody may post at this moment, and rely on this job.
		before, err := b.core.Conns.Update(ctx, c.ID, table.Op{Remove: []string{recCheckScheduled}})
		if err != nil || sometimes.True(before == nil, "mailbox: a connection ended during a look") || !b.Awaits(before) {
			return err
		}
		c = before
		if _, err := b.core.Conns.Update(ctx, c.ID, table.Op{Set: table.Attrs{recCheckScheduled: table.Number(1)}}); err != nil {
			return err
		}
	}
	now := b.core.Now()
	age := postRecordsOf(c).age(now)
	next, wait := max(activityTimeout-age, time.Second), time.Duration(0)
	if age >= activityTimeout {
		if err := b.pushUnconfirmed(ctx, c); err != nil {
			return err
		}
		// Rarer and rarer: a frame or the end may come any time. Of what lies ahead nobody
		// knows the age, so the last wait counts too.
		next = max(age, activityTimeout, 2*waited)
		wait = next
	}
	return b.core.Waker.ScheduleSignCheck(ctx, c, now.Add(next), wait)
}

// pollActivity takes the last activity of a connection for activity, unless a post of ours may
// explain it. It returns the connection as it is then, nil if it is gone.
func (b *Mailbox) pollActivity(ctx context.Context, c *core.Conn) (*core.Conn, error) {
	s, err := b.core.Front.Stat(ctx, c.ID)
	if errors.Is(err, gateway.ErrGone) {
		b.core.Sessions.ReportLost(ctx, &core.Member{Group: c.Group, Key: c.Member, Conn: c.ID})
		return nil, nil
	}
	if err != nil || !s.LastActiveAt.After(lastPost(c).Add(ownPostMargin)) {
		return c, err
	}
	// Another handler may have posted since the record was read.
	if c, err = b.core.Conns.Load(ctx, c.ID); err != nil || c == nil || !s.LastActiveAt.After(lastPost(c).Add(ownPostMargin)) {
		return c, err
	}
	return c, b.Heard(ctx, c, s.LastActiveAt)
}

// pushUnconfirmed asks for a push for what was posted and is not confirmed, once.
func (b *Mailbox) pushUnconfirmed(ctx context.Context, c *core.Conn) error {
	m, err := b.queues.find(ctx, c.Group, c.Member)
	if err != nil || m.Member == nil || m.Conn != c.ID || m.stored() == 0 || m.WokenUnheard() == m.tail() {
		return err
	}
	return b.core.Waker.PushForUnconfirmed(ctx, m.Member, m.tail())
}
