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

// API Gateway takes frames for a peer whose network has vanished, for minutes, and confirms
// none (gateway.Sent). So the record of a connection notes what was posted to it, by its
// marks, and a later sign of life confirms it, as a pong does elsewhere:
//
//   - a frame of the peer, or its own close, that has come at least crossing after the post;
//   - GetConnection, which a check asks two minutes after the first post of a burst, once
//     for all of them. It counts only what no post of ours can explain, because a post may
//     count as activity there [unverified]: the last activity must lie later than all that
//     we have posted to the connection, by ownPosts. So where every post moves that time and
//     no ping of the peer does, only frames count.
//
// What a check finds without a sign causes a push; see unheard. What is not
// confirmed when the connection ends waits for the next one, in its place. A note is written
// after the post, so what a handler has posted that died may come twice.

// Awaits reports whether anything that was posted to a connection waits for a sign of life.
func (b *Mailbox) Awaits(c *core.Conn) bool { return len(notesOf(c)) > 0 }

// Silent reports whether that sign is overdue, of a connection that awaits one.
func (b *Mailbox) Silent(c *core.Conn) bool {
	return notesOf(c).age(b.core.Now()) >= signTime
}

// HeardFrame takes a frame for a sign of life. What is posted in answer to it is none.
func (b *Mailbox) HeardFrame(ctx context.Context, c *core.Conn, at time.Time) error {
	if err := b.Heard(ctx, c, at); err != nil || !b.Awaits(c) {
		return err
	}
	return b.notes.notePost(ctx, c.ID)
}

// Heard confirms what was posted to a connection long enough before a sign of life. One that
// lies ahead is none: by which clock it is later than a post, nobody knows.
func (b *Mailbox) Heard(ctx context.Context, c *core.Conn, at time.Time) error {
	if c.Left() || at.After(b.core.Now().Add(crossing)) {
		return nil
	}
	var marks []uint64
	var names []string
	for _, n := range notesOf(c) {
		if n.at.Add(crossing).Before(at) {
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
		if c, err = b.askFront(ctx, c); err != nil || c == nil {
			return err
		}
	}
	if !b.Awaits(c) {
		// Somebody may post at this moment, and rely on this job.
		before, err := b.core.Conns.Update(ctx, c.ID, table.Op{Remove: []string{recCheck}})
		if err != nil || sometimes.True(before == nil, "mailbox: a connection ended during a look") || !b.Awaits(before) {
			return err
		}
		c = before
		if _, err := b.core.Conns.Update(ctx, c.ID, table.Op{Set: table.Attrs{recCheck: table.Number(1)}}); err != nil {
			return err
		}
	}
	now := b.core.Now()
	age := notesOf(c).age(now)
	next, wait := max(signTime-age, time.Second), time.Duration(0)
	if age >= signTime {
		if err := b.unheard(ctx, c); err != nil {
			return err
		}
		// Rarer and rarer: a frame or the end may come any time. Of what lies ahead nobody
		// knows the age, so the last wait counts too.
		next = max(age, signTime, 2*waited)
		wait = next
	}
	return b.core.Waker.ScheduleSignCheck(ctx, c, now.Add(next), wait)
}

// askFront takes the last activity of a connection for a sign of life, unless a post of ours may
// explain it. It returns the connection as it is then, nil if it is gone.
func (b *Mailbox) askFront(ctx context.Context, c *core.Conn) (*core.Conn, error) {
	s, err := b.core.Front.Stat(ctx, c.ID)
	if errors.Is(err, gateway.ErrGone) {
		b.core.Sessions.ReportLost(ctx, &core.Member{Group: c.Group, Key: c.Member, Conn: c.ID})
		return nil, nil
	}
	if err != nil || !s.LastActiveAt.After(lastPost(c).Add(ownPosts)) {
		return c, err
	}
	// Another handler may have posted since the record was read.
	if c, err = b.core.Conns.Load(ctx, c.ID); err != nil || c == nil || !s.LastActiveAt.After(lastPost(c).Add(ownPosts)) {
		return c, err
	}
	return c, b.Heard(ctx, c, s.LastActiveAt)
}

// unheard asks for a push for what was posted and is not confirmed, once.
func (b *Mailbox) unheard(ctx context.Context, c *core.Conn) error {
	m, err := b.lanes.find(ctx, c.Group, c.Member)
	if err != nil || m.Member == nil || m.Conn != c.ID || m.stored() == 0 || m.WokenUnheard() == m.tail() {
		return err
	}
	return b.core.Waker.PushForUnconfirmed(ctx, m.Member, m.tail())
}
