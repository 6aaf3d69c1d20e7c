package mailbox

import (
	"context"
	"errors"
	"slices"
	"time"

	"blindpost/internal/util/sometimes"
	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
	"blindpost/shared/table"
)

// This file infers delivery on AWS, for peers that do not acknowledge. API Gateway accepts frames for a peer whose
// network has vanished, for minutes, and confirms none (gateway.Sent). So the postLog records each post in the
// connection's record, and later activity of the peer confirms it, as a pong does in the binary. Activity is one of
// these:
//
//   - A frame of the peer, or its own close, that arrives at least maxTransit after the post. The core reports those
//     through HandleFrameActivity and HandleActivity.
//   - The time of the last activity that API Gateway reports (Front.Stat). The activity check, a job, asks for it
//     activityTimeout after the first post of a burst. We have not verified whether the relay's own posts move that
//     time, so it counts only if it lies ownPostMargin after all of them.
//
// If the check finds no activity, the member gets a push. What is unconfirmed when the connection ends stays in the
// queue for the next one. A post is recorded after it was made, so if a handler dies in between, the peer gets the
// frame twice.

// Awaits reports whether anything that was posted to a connection waits for activity.
func (b *Mailbox) Awaits(c *core.Conn) bool { return len(postRecordsOf(c)) > 0 }

// Silent reports whether the oldest unconfirmed post has waited for activity for at least activityTimeout.
// Call it only if Awaits reports true.
func (b *Mailbox) Silent(c *core.Conn) bool {
	return postRecordsOf(c).age(b.deps.Now()) >= activityTimeout
}

// HandleFrameActivity treats a frame from the peer as activity. If some posts are too recent to be confirmed by it,
// HandleFrameActivity also records that the relay may now post a reply. Otherwise the next check could mistake that
// reply for activity.
func (b *Mailbox) HandleFrameActivity(ctx context.Context, c *core.Conn, at time.Time) error {
	if err := b.HandleActivity(ctx, c, at); err != nil || !b.Awaits(c) {
		return err
	}
	return b.postLog.recordOwnPost(ctx, c.ID)
}

// HandleActivity confirms the frames that were posted at least maxTransit before the peer's activity. It
// ignores a time in the future, which comes from a clock that cannot be compared with the times of
// the posts.
func (b *Mailbox) HandleActivity(ctx context.Context, c *core.Conn, at time.Time) error {
	// Once the member has left, its unconfirmed entries stay in the queue for its next connection.
	if c.Left() || at.After(b.deps.Now().Add(maxTransit)) {
		return nil
	}
	var marks []uint64
	var names []string
	for _, post := range postRecordsOf(c) {
		if post.at.Add(maxTransit).Before(at) {
			for _, mark := range post.marks {
				if !slices.Contains(marks, mark) { // it was posted twice
					marks = append(marks, mark)
				}
			}
			names = append(names, post.name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	if err := b.Confirmed(ctx, c, marks); err != nil {
		return err
	}
	return b.deps.Conns.DropKept(ctx, c, names)
}

// notSilentYet is the value of waited for a check that does not back off, because no post is overdue so far.
const notSilentYet = 0

// CheckActivity is the activity check, which runs in a job. It asks the front whether the connection has been active
// since the posts, and schedules the next check if some remain unconfirmed. waited is the pause before this check if
// the member was already silent at the previous one, and otherwise notSilentYet.
func (b *Mailbox) CheckActivity(ctx context.Context, c *core.Conn, waited time.Duration) (err error) {
	if b.Awaits(c) {
		if c, err = b.pollActivity(ctx, c); err != nil || c == nil {
			return err
		}
	}
	if !b.Awaits(c) {
		if c, err = b.stopChecks(ctx, c.ID); err != nil || c == nil {
			return err
		}
	}
	now := b.deps.Now()
	age := postRecordsOf(c).age(now)
	if age < activityTimeout {
		return b.deps.Waker.ScheduleActivityCheck(ctx, c, now.Add(max(activityTimeout-age, time.Second)), notSilentYet)
	}
	if err := b.pushUnconfirmed(ctx, c); err != nil {
		return err
	}
	// The checks back off, because a frame or the disconnect may come at any time. The age of a post that is dated in
	// the future does not grow, so the previous pause counts too.
	pause := max(age, 2*waited)
	return b.deps.Waker.ScheduleActivityCheck(ctx, c, now.Add(pause), pause)
}

// stopChecks records that no activity check is scheduled for a connection, and returns nil. If it finds new posts, the
// checks must go on, and it returns the current record instead.
//
// This job has found nothing to wait for. Meanwhile a sender records a post, sees that a check is scheduled, and so
// schedules none. If the job ended now, nobody would check that post or push for it. So the job looks for posts in
// the record that its own write returns.
func (b *Mailbox) stopChecks(ctx context.Context, id gateway.Conn) (*core.Conn, error) {
	c, err := b.deps.Conns.Update(ctx, id, table.Op{Remove: []string{recCheckScheduled}})
	if err != nil || sometimes.True(c == nil, "mailbox: a connection ended during a look") || !b.Awaits(c) {
		return nil, err
	}
	_, err = b.deps.Conns.Update(ctx, id, table.Op{Set: table.Attrs{recCheckScheduled: table.Number(1)}})
	return c, err
}

// pollActivity asks the front when the connection was last active. That confirms earlier posts,
// unless one of our own posts could explain it. It returns the updated connection, or nil if it is
// gone.
func (b *Mailbox) pollActivity(ctx context.Context, c *core.Conn) (*core.Conn, error) {
	s, err := b.deps.Front.Stat(ctx, c.ID)
	if errors.Is(err, gateway.ErrGone) {
		return nil, b.deps.Sessions.ScheduleLeave(ctx, &core.Member{Group: c.Group, Key: c.Member, Conn: c.ID})
	}
	if err != nil || mayBeOwnPost(c, s.LastActiveAt) {
		return c, err
	}
	// Another handler may have posted after c was read and before the front was asked. That post would pass for
	// activity, and confirm frames that a vanished peer never got. So the record is read again.
	if c, err = b.deps.Conns.Load(ctx, c.ID); err != nil || c == nil || mayBeOwnPost(c, s.LastActiveAt) {
		return c, err
	}
	return c, b.HandleActivity(ctx, c, s.LastActiveAt)
}

// mayBeOwnPost reports whether one of the relay's posts to c could explain the activity that the front reports.
func mayBeOwnPost(c *core.Conn, activity time.Time) bool {
	return !activity.After(lastPost(c).Add(ownPostMargin))
}

// pushUnconfirmed requests a push for the stored messages that a silent connection has not confirmed. Later checks
// request another only if the queue has grown by more than quiet messages.
func (b *Mailbox) pushUnconfirmed(ctx context.Context, c *core.Conn) error {
	m, err := b.queues.find(ctx, c.Group, c.Member)
	if err != nil || !m.exists() {
		return err
	}
	if m.Conn != c.ID || m.storedCount() == 0 {
		return nil
	}
	return b.pushUnconfirmedOnce(ctx, m)
}

// pushUnconfirmedOnce requests a push for lack of activity, unless an earlier one stands for all that m has.
func (b *Mailbox) pushUnconfirmedOnce(ctx context.Context, m recipient) error {
	if needless, err := b.queues.isQuietAfter(ctx, m, m.PushedUnconfirmed()); err != nil || needless {
		return err
	}
	return b.deps.Waker.PushForUnconfirmed(ctx, m.Member, m.tail())
}
