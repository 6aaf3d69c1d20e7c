package mailbox

import (
	"context"

	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
	"blindpost/shared/relay/trail"
)

// This file delivers to members that acknowledge what they receive (docs/spec/skald-extension.md). Each entry is posted with
// its seq as its number, and with the number of its predecessor, so the peer can restore the order and detect a gap.
// Neither a pong nor other activity confirms such an entry: only Acknowledge does.

// noNumber is the number of a frame that needs no acknowledgement.
const noNumber = 0

// lastUnacked returns the number that the next frame for an open member names as its predecessor,
// or 0 if the peer has acknowledged everything.
func (m recipient) lastUnacked() int64 {
	if m.hasUnconfirmed() || m.ephemeralCount() > 0 {
		return m.tail()
	}
	return 0
}

// withPredecessor prepares a frame that bypasses the queue. For a peer that acknowledges, the frame names the last
// unacknowledged entry as its predecessor, so that the peer handles that entry first.
func (po *poster) withPredecessor(m recipient, f core.Frame) gateway.Message {
	if after := m.lastUnacked(); after != 0 && m.Acknowledges() {
		f = po.dialect.Numbered(f, noNumber, after)
	}
	return f.Message(noMark)
}

// postNumbered posts an entry with its seq and that of its predecessor. The post of a stored message goes into the
// delivery log.
func (po *poster) postNumbered(ctx context.Context, m recipient, e *entry, after int64) (err error) {
	msg := po.dialect.Numbered(e.frame, e.seq, after).Message(noMark)
	if e.isStored() {
		_, err = po.deps.Trail.Post(ctx, m.Conn, msg, m.logEntry(e, trail.Posted))
	} else {
		_, err = po.deps.Front.Post(ctx, m.Conn, msg)
	}
	return err
}

// postEmpty posts a frame that holds only a number and a predecessor; see [Dialect.Numbered].
func (po *poster) postEmpty(ctx context.Context, m recipient, number, after int64) error {
	_, err := po.deps.Front.Post(ctx, m.Conn, po.dialect.Numbered(core.Frame{}, number, after).Message(noMark))
	return err
}

// Acknowledge deletes the entries whose seq is at most through from the queue of a connection, and resumes a
// drain that waits for them. The caller holds the member's lock.
func (b *Mailbox) Acknowledge(ctx context.Context, c *core.Conn, through int64) error {
	marks, err := b.queues.marksThrough(ctx, c.MailboxID(), through)
	if err != nil {
		return err
	}
	if err := b.queues.confirm(ctx, c.Group, c.Member, c.MailboxID(), marks); err != nil {
		return err
	}
	endsPause := isPaused(c) && through >= c.Drain.AwaitedSeq
	// On Lambda, an earlier run for this acknowledgement may have ended the pause and then failed. This run finds no
	// pause, and no further acknowledgement will come, so the drain would stall. Drain thus also runs when the peer
	// acknowledges the last entry that a drain has posted (Drain.Posted). A needless Drain is harmless, because it does
	// nothing for an open member.
	mayHaveEndedPause := b.deps.Distributed && !isPaused(c) && through == c.Drain.Posted
	if endsPause || mayHaveEndedPause {
		return b.Drain(ctx, c)
	}
	return nil
}

// marksThrough returns the marks of the entries whose seq is at most through. It reads no later entry, because a peer may
// acknowledge each message of a long backlog, and DynamoDB charges for every payload that a query reads.
func (qs *queueStore) marksThrough(ctx context.Context, mailboxID string, through int64) (marks []uint64, _ error) {
	var after int64
	for after < through {
		q := pageAfter(mailboxID, after, paceFrames)
		q.Before = entrySort(through) + "0" // between the keys of through and of its successor
		entries, err := qs.readEntries(ctx, q)
		if err != nil {
			return nil, err
		}
		if len(entries) == 0 {
			break
		}
		for _, e := range entries {
			after = e.seq
			if e.seq <= through {
				marks = append(marks, e.mark())
			}
		}
	}
	return marks, nil
}
