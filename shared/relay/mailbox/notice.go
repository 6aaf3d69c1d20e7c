package mailbox

import (
	"context"
	"slices"

	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
	"blindpost/shared/table"
)

// This file delivers notices. Skald's ClientPaired is one: the agent must learn of a new phone even if it is offline,
// or if the pairing's handler dies. So the dialect queues the notice in the transaction that creates the phone
// (NoticeOps), and then starts its delivery (DispatchNotice).

// Notice is a frame from the relay itself that a member must receive. It is queued in order with the
// member's messages, and sent on each connection until one confirms it. It neither expires nor
// counts against the cap.
type Notice struct {
	to recipient
	e  *entry
}

// NoticeOps returns the operations that queue a notice for a member, which the protocol adds to its own
// transaction. The first operation updates the member item. After the transaction, call
// [Mailbox.DispatchNotice]. If another frame came since the member was read, the transaction fails with
// table.ErrCondition; see also [Mailbox.LockMailbox].
func (b *Mailbox) NoticeOps(to *core.Member, f core.Frame) (*Notice, []table.Op) {
	n := &Notice{recipient{to}, &entry{frame: f, notice: true}}
	return n, b.queues.appendOps(n.to, n.e, noSender)
}

// Seq is the seq of the notice in its queue, by which the dialect finds it again.
func (n *Notice) Seq() int64 { return n.e.seq }

// DispatchNotice starts the delivery of a queued notice, if its member is connected.
func (b *Mailbox) DispatchNotice(ctx context.Context, n *Notice) error {
	_, err := b.poster.dispatch(ctx, n.to, n.e)
	return err
}

// FindNotice returns the queued notice numbered seq, or nil if it has been confirmed.
func (b *Mailbox) FindNotice(ctx context.Context, to *core.Member, seq int64) (*Notice, error) {
	if seq == 0 {
		return nil, nil
	}
	it, found, err := b.deps.Find(ctx, entryKey(to.MailboxID, seq), "a notice")
	if err != nil || !found {
		return nil, err
	}
	e, err := entryFrom(it)
	if err != nil || !e.notice {
		return nil, err
	}
	return &Notice{recipient{to}, e}, nil
}

// RepeatNotice posts a notice that has left the queue to a later connection of its member, and returns the error of the
// post. Skald does that for a phone about which its agent has not decided yet. Unless the peer acknowledges, the frame
// carries its old mark, so that [core.Conn.HasConfirmed] reports when it has arrived.
func (b *Mailbox) RepeatNotice(ctx context.Context, c *core.Conn, seq int64, f core.Frame) error {
	e := &entry{seq: seq, frame: f, notice: true}
	msg := e.message()
	if c.Acknowledges() {
		msg.Mark = noMark
		_, err := b.deps.Front.Post(ctx, c.ID, msg)
		return err
	}
	outcome, err := b.deps.Front.Post(ctx, c.ID, msg)
	// Only a post that returns gateway.Sent needs a record. After gateway.Pending the front reports the mark itself.
	if err != nil || outcome != gateway.Sent {
		return err
	}
	to := recipient{&core.Member{Group: c.Group, Key: c.Member, MailboxID: c.MailboxID(), Conn: c.ID}}
	return b.postLog.recordSent(ctx, to, mayHaveCheck, e.mark())
}

// ConfirmNotice deletes a notice to which the peer of c has reacted. It is for peers without acknowledgements.
// A notice that was not posted to c stays, because the peer must have reacted to something else. Only Lambda records
// posts, so in one process ConfirmNotice does nothing, and a pong confirms the notice.
func (b *Mailbox) ConfirmNotice(ctx context.Context, c *core.Conn, seq int64) error {
	mark := (&entry{seq: seq, notice: true}).mark()
	// A quick peer reacts before the notice's handler has recorded the post, so c may lack that record.
	latest, err := b.deps.Conns.Load(ctx, c.ID)
	if err != nil || latest == nil || !slices.Contains(postRecordsOf(latest).marks(), mark) {
		return err
	}
	if err := b.Confirmed(ctx, c, []uint64{mark}); err != nil {
		return err
	}
	return b.postLog.forgetMark(ctx, c.ID, mark)
}

// noticesAmong returns the seqs of the notices among some marks.
func noticesAmong(marks []uint64) (numbers []int64) {
	for _, mark := range marks {
		if mark&noticeMark != 0 {
			numbers = append(numbers, markSeq(mark))
		}
	}
	return numbers
}
