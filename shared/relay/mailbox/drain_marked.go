package mailbox

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
)

// This file posts the backlog of a member that does not acknowledge. Each frame goes to the front with its mark, and
// the outcome of the post says how the entry will be confirmed. After gateway.Pending the front reports the mark when
// a pong has come. After gateway.Sent it reports nothing, and recordSentEntries takes over.
//
// A pong confirms exactly the marks that were posted before its ping. Confirming everything up to the highest seq would
// include entries that another handler has stored but not yet posted.

// skipped is the outcome for an entry that was not posted and stays in the queue.
const skipped gateway.Outcome = 0

// postPageMarked posts entries until the pacer is full. gone reports that c has been closed or replaced.
func (b *Mailbox) postPageMarked(ctx context.Context, c *core.Conn, m recipient, entries []*entry, pace *pacer) (gone bool, _ error) {
	sent, gone, err := b.postUntilFull(ctx, c, m, entries, pace)
	// If the third post has failed, the first two are still recorded. Otherwise the next drain would repeat them.
	return gone, errors.Join(err, b.recordSentEntries(ctx, m, sent))
}

// postUntilFull posts entries in order, and advances c.Drain.Posted. It returns those whose outcome was gateway.Sent,
// also with an error.
func (b *Mailbox) postUntilFull(ctx context.Context, c *core.Conn, m recipient, entries []*entry, pace *pacer) (sent []*entry, gone bool, _ error) {
	hasUnconfirmed := m.hasUnconfirmed()
	recorded := postRecordsOf(c).marks()
	for _, e := range entries {
		if slices.Contains(recorded, e.mark()) {
			// This connection has had the entry. Its sender posted it while m was open, and a failed post then put m
			// back to draining. Or an earlier run of this drain posted it, and failed before it saved its progress.
			c.Drain.Posted = e.seq
			continue
		}
		if e.isForSuccessorOf(c) {
			return sent, true, nil
		}
		if !pace.fits(len(e.frame.Data)) {
			pace.setFull()
			break
		}
		// While entries wait for activity, this post must not be mistaken for it. The post of an ephemeral entry
		// gets no post record, and that of any other entry gets one only at the end of the page.
		hasUnconfirmed = hasUnconfirmed || !e.isEphemeral()
		if len(recorded) > 0 || (hasUnconfirmed && e.isEphemeral()) {
			if err := b.postLog.recordOwnPost(ctx, m.Conn); err != nil {
				return sent, false, err
			}
		}
		outcome, gone, err := b.postEntry(ctx, m, e)
		if gone || err != nil {
			return sent, gone, err
		}
		c.Drain.Posted = e.seq
		if outcome == gateway.Sent {
			sent = append(sent, e)
		}
		pace.posted(e.seq, outcome, len(e.frame.Data))
		if pace.full {
			break
		}
	}
	return sent, false, nil
}

// postEntry posts one entry of a backlog. An ephemeral entry of an earlier connection is reported to its sender as
// undelivered instead. Its outcome is gateway.Sent all the same, so that recordSentEntries deletes it.
func (b *Mailbox) postEntry(ctx context.Context, m recipient, e *entry) (_ gateway.Outcome, gone bool, _ error) {
	if e.isForOtherConn(m.Conn) {
		return gateway.Sent, false, b.reportUndelivered(ctx, m, e)
	}
	outcome, err := b.poster.postMarked(ctx, m, e)
	switch {
	case err == nil:
		if outcome == gateway.Pending && e.wantsPush(b.deps.Now()) {
			b.deps.Waker.WatchAnswer(ctx, m.Member, e.seq)
		}
		return outcome, false, nil
	case errors.Is(err, gateway.ErrGone):
		return skipped, true, b.deps.Sessions.ScheduleLeave(ctx, m.Member)
	case errors.Is(err, gateway.ErrTooLarge):
		// This front will never carry the frame, and the frames behind it must not wait. It stays in the queue for a
		// front that can carry it, so it does not count as dropped.
		b.deps.LogRefusal("post from a queue", tooLargeForFront, "group", core.ShortGroup(m.Group), "peer", core.Short(m.Key))
		return skipped, false, nil
	default:
		return skipped, false, fmt.Errorf("failed to post from a queue: %w", err)
	}
}

// recordSentEntries handles entries that the front will not confirm. Stored messages and notices wait for the peer's
// activity. Ephemeral entries are deleted at once, because no later connection may get them.
func (b *Mailbox) recordSentEntries(ctx context.Context, m recipient, sent []*entry) error {
	var durable []uint64
	var ephemeral []*entry
	for _, e := range sent {
		if e.isEphemeral() {
			ephemeral = append(ephemeral, e)
		} else {
			durable = append(durable, e.mark())
		}
	}
	if len(durable) > 0 {
		if err := b.postLog.recordSent(ctx, m, mayHaveCheck, durable...); err != nil {
			return err
		}
	}
	if len(ephemeral) == 0 {
		return nil
	}
	missing, err := b.queues.removeUnlogged(ctx, m, ephemeral...)
	isRepeatedEvent := func(e *entry) bool { return e.conn == m.Conn && !e.live && slices.Contains(missing, e.mark()) }
	if slices.ContainsFunc(ephemeral, isRepeatedEvent) {
		return errors.Join(err, b.closeAfterTwoDrains(ctx, m))
	}
	return err
}

// closeAfterTwoDrains closes the connection of m, after a drain has posted a presence event and found it deleted.
//
// Where no FIFO queue orders the jobs of a connection, two may drain it at once. The faster one posts "online", deletes
// it and turns the member open, and a later "offline" is posted directly. The slower one then posts "online" again. A
// repeated message does no harm, but this leaves the peer with the wrong presence. After the close, the peer reconnects
// and asks again.
func (b *Mailbox) closeAfterTwoDrains(ctx context.Context, m recipient) error {
	// The entries are also deleted when the member leaves or is removed. That handler closes the connection.
	latest, err := b.queues.find(ctx, m.Group, m.Key)
	hasMovedOn := err == nil && (!latest.exists() || latest.Conn != m.Conn)
	if hasMovedOn {
		return nil
	}
	b.deps.Log.WarnContext(ctx, "two jobs have drained one connection at once, so it is closed; a FIFO queue prevents that", "conn", m.Conn)
	return b.deps.Conns.Close(ctx, m.Conn, gateway.CloseGoingAway, "presence may be out of date")
}
