package mailbox

import (
	"bytes"
	"context"
	"slices"

	"blindpost/internal/util/sometimes"
	"blindpost/shared/relay/core"
	"blindpost/shared/relay/trail"
)

// This file handles a stored message that one run has appended, and that the next run refuses.
//
// A handler appends the message, and then dies or loses the table's answer, so it neither posts nor pushes. Before the
// frame is redelivered, its sender is removed or sends from a newer connection. The second run therefore refuses the
// frame, and does not dispatch the entry either. An offline recipient would get no push for it. An open one would get
// it only much later, behind newer messages.

// resolveForRemovedSender reads the recipient and calls resolveEarlierRun, for a message whose sender was removed.
func (ac *acceptor) resolveForRemovedSender(ctx context.Context, msg *Message) error {
	m, err := ac.queues.find(ctx, msg.Sender.Group, msg.To)
	if err != nil || !m.exists() {
		return err
	}
	return ac.resolveEarlierRun(ctx, m, msg)
}

// resolveEarlierRun looks for an entry that an earlier run has stored for the refused message msg. It makes sure that
// such an entry is either delivered or withdrawn.
func (ac *acceptor) resolveEarlierRun(ctx context.Context, m recipient, msg *Message) error {
	// Only a front that may redeliver gives its frames ids.
	mayBeRedelivery := msg.Sender.EventID() != ""
	if !mayBeRedelivery || msg.Class == core.ClassLive || m.storedCount() == 0 {
		return nil
	}
	entries, err := ac.queues.readAll(ctx, m.MailboxID)
	if err != nil {
		return err
	}
	e := entryOf(msg, entries)
	switch {
	case e == nil:
		return nil
	case m.Open() && (m.Acknowledges() || msg.Order != nil):
		// The entry must not be withdrawn, so a drain posts it. A recipient that acknowledges holds back later frames
		// until it has this one, and the sender of a numbered message may have been told that it is accepted.
		return ac.poster.drainAgain(ctx, m)
	case m.Open():
		return ac.withdraw(ctx, m, e)
	case sometimes.True(m.isOffline(), "mailbox: a refused frame stays and wakes"):
		return ac.poster.requestPush(ctx, m, e) // the next connection gets the entry in order, so only its push may be missing
	}
	return nil // the member is draining, and gets the entry in order
}

// entryOf returns the oldest entry that stores msg, or nil. It compares the content, because the member item records
// only the id of each sender's last message.
func entryOf(msg *Message, entries []*entry) *entry {
	for _, e := range entries {
		if e.isEphemeral() || e.sender != msg.Sender.Member || !bytes.Equal(e.frame.Data, msg.Frame.Data) {
			continue
		}
		return e
	}
	return nil
}

// withdraw drops an entry of an open member, because newer messages may have overtaken it. The entry stays if the
// earlier run has recorded its post, or if the connection has ended since m was read.
func (ac *acceptor) withdraw(ctx context.Context, m recipient, e *entry) error {
	c, err := ac.deps.Conns.Load(ctx, m.Conn)
	if err != nil {
		return err
	}
	isUnposted := c != nil && !slices.Contains(postRecordsOf(c).marks(), e.mark())
	if !sometimes.True(isUnposted, "mailbox: a refused frame is withdrawn") {
		return nil
	}
	event := m.logEntry(e, trail.Dropped)
	event.Why = string(core.Stale)
	_, err = ac.queues.remove(ctx, event, m.MailboxID, []uint64{e.mark()})
	return err
}
