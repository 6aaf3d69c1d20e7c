package mailbox

import (
	"context"
	"errors"
	"fmt"

	"blindpost/internal/util/sometimes"
	"blindpost/shared/relay/core"
	"blindpost/shared/table"
)

// This file posts the backlog of a draining member, page by page, and then turns the member open. Meanwhile senders
// only append to its queue, so nothing overtakes the backlog. A page is posted by drain_numbered.go if the peer
// acknowledges, and otherwise by drain_marked.go. The progress is saved in the connection's record (core.Drain), so
// that another handler can go on from there.

// tooLargeForFront is the drop rule, in metrics and the delivery log, for a frame that the front cannot carry to a
// recipient that acknowledges. For other recipients the frame stays queued, and this is the limit that the log names.
const tooLargeForFront = "too_large_for_front"

// Drain posts the queue of a member in order up to its end, and then turns the member open. It
// pauses when the pacer says so, and goes on when the peer has confirmed, or in a job. The caller
// holds the member's lock. If the connection has just joined, the caller has already posted
// everything that must precede the backlog.
func (b *Mailbox) Drain(ctx context.Context, c *core.Conn) error { return b.drain(ctx, c, nil, false) }

// DrainFrom is Drain for the handshake that has joined c, and must save c afterwards. That write has the progress of the
// last page, which thus needs none of its own. If the handler dies before, the redelivered handshake joins again, and
// its drain starts from the beginning anyway. current is the member as the caller has just read it, or nil.
func (b *Mailbox) DrainFrom(ctx context.Context, c *core.Conn, current *core.Member) error {
	return b.drain(ctx, c, current, true)
}

func (b *Mailbox) drain(ctx context.Context, c *core.Conn, current *core.Member, callerSaves bool) (err error) {
	if isPaused(c) { // each call resumes a paused drain
		c.Drain.AwaitedSeq = 0
		if err := b.deps.Conns.SaveDrain(ctx, c); err != nil {
			return err
		}
	}
	pace := newPacer(b.deps.Now, b.deps.DrainFrames)
	m := recipient{current}
	if current == nil {
		if m, err = b.queues.find(ctx, c.Group, c.Member); err != nil {
			return err
		}
	}
	// There is nothing to do if the member was removed, has left or replaced c, or was turned open by another run.
	for m.exists() && m.isDrainingOn(c) {
		if stop, err := b.drainPage(ctx, c, m, pace, callerSaves); err != nil || stop {
			return err
		}
		if m, err = b.queues.find(ctx, c.Group, c.Member); err != nil {
			return err
		}
	}
	return nil
}

// drainPage posts the next page of the queue, and turns the member open if that was the last. stop says that the
// member is open, that the drain has paused, or that c is gone or replaced. Otherwise the caller reads the member
// again and goes on.
func (b *Mailbox) drainPage(ctx context.Context, c *core.Conn, m recipient, pace *pacer, callerSaves bool) (stop bool, _ error) {
	entries, err := b.queues.readPage(ctx, m.MailboxID, c.Drain.Posted, pace.room())
	if err != nil {
		return false, err
	}
	isFirstPage := c.Drain.Posted == 0
	if isFirstPage && m.hasWrongCounts(entries) {
		if again, err := b.queues.recount(ctx, m); err != nil || again {
			return false, err
		}
	}
	if len(entries) == 0 {
		if gone, err := b.skipToTail(ctx, c, m); err != nil || gone {
			return gone, err
		}
		return b.turnOpen(ctx, m)
	}
	postPage := b.postPageMarked
	if m.Acknowledges() {
		postPage = b.postPageNumbered
	}
	if gone, err := postPage(ctx, c, m, entries, pace); err != nil || gone {
		return gone, err
	}
	isLastPage := !pace.full && c.Drain.Posted == m.tail()
	if !isLastPage || !callerSaves {
		if err := b.saveProgress(ctx, c, pace); err != nil || pace.full {
			return pace.full, err
		}
	}
	if isLastPage { // this saves the read of an empty page
		return b.turnOpen(ctx, m)
	}
	return false, nil
}

// hasWrongCounts reports whether the first page of m's queue shows that its counters are wrong. Either
// the page is empty because the frames have expired, or it has more entries than were counted; see
// recount.
func (m recipient) hasWrongCounts(first []*entry) bool {
	var stored, ephemeral int64
	for _, e := range first {
		switch {
		case e.isStored():
			stored++
		case !e.notice:
			ephemeral++
		}
	}
	return stored > m.storedCount() || ephemeral > m.ephemeralCount() || (len(first) == 0 && m.storedCount()+m.ephemeralCount() > 0)
}

// turnOpen ends the drain of a member whose entries have all been posted. It reports false if the member has changed
// since it was read.
//
// The drain has read the last page. A sender then appends an entry, and leaves it to the drain because the member is
// still draining. If the member turned open now, nobody would post that entry. So the write requires the tail that was
// read.
func (b *Mailbox) turnOpen(ctx context.Context, m recipient) (bool, error) {
	_, err := b.deps.Table.Write(ctx, m.OpenOp(m.ifTail()))
	if sometimes.True(errors.Is(err, table.ErrCondition), "mailbox: a member changed before it turned open") {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("failed to open a member: %w", err)
	}
	return true, nil
}
