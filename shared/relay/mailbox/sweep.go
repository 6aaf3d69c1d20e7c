package mailbox

import (
	"context"
	"slices"
	"time"

	"blindpost/internal/util/sometimes"
	"blindpost/shared/relay/core"
)

// On Lambda a delivery can stall for good, if a handler dies and its event is not handled again. This file lets the
// periodic sweep restart such a delivery.

// maxHandlingTime is the time after which a frame or a drain is neither being handled nor going to
// be retried. A wrong clock only causes a repeated frame or an extra check.
const maxHandlingTime = 5 * time.Minute

// FindUnposted implements [core.Confirmer]. It restarts the delivery to a connected member if that has stalled.
func (b *Mailbox) FindUnposted(ctx context.Context, found *core.Member) error {
	m := recipient{found}
	if m.Open() && !m.hasUnconfirmed() {
		return nil
	}
	c, err := b.deps.Conns.Load(ctx, m.Conn)
	if err != nil || c == nil {
		return err
	}
	cutoff := b.deps.Now().Add(-maxHandlingTime)
	if m.Open() {
		return b.drainIfUnposted(ctx, c, m, cutoff)
	}
	return b.resumeStalledDrain(ctx, c, cutoff)
}

// resumeStalledDrain schedules the drain of a connection that has been draining without a post since cutoff. That
// happens if a drain stopped because the front wrongly said that the connection was gone, and its handler then died.
// The member would stay connected, while senders only append to its queue.
func (b *Mailbox) resumeStalledDrain(ctx context.Context, c *core.Conn, cutoff time.Time) error {
	mayBeRunning := c.At.After(cutoff) || lastPost(c).After(cutoff)
	if mayBeRunning || isPaused(c) { // the peer's confirmation resumes a paused drain
		return nil
	}
	return b.deps.Jobs.ScheduleDrain(ctx, c, immediately)
}

// drainIfUnposted puts an open member back to draining if it has an entry from before cutoff without a recorded post.
// That happens if a handler appended the entry and died before the post, and the redelivered frame was ignored because
// its sender had reconnected. The entry would wait for the member's next connection. Posts to a member that
// acknowledges are never recorded, so an old entry that was posted directly and is still unacknowledged is posted again
// too.
func (b *Mailbox) drainIfUnposted(ctx context.Context, c *core.Conn, m recipient, cutoff time.Time) error {
	entries, err := b.queues.readAll(ctx, m.MailboxID)
	if err != nil {
		return err
	}
	recorded := postRecordsOf(c).marks()
	for _, e := range entries {
		// A drain has dealt with the entries up to Drain.Posted, and another would begin after them.
		isOverdue := !e.isEphemeral() && e.seq > c.Drain.Posted && e.written.Before(cutoff)
		if isOverdue && sometimes.True(!slices.Contains(recorded, e.mark()), "mailbox: the sweeper finds an unposted frame") {
			return b.poster.drainAgain(ctx, m)
		}
	}
	return nil
}
