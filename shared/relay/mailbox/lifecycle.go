package mailbox

import (
	"context"

	"blindpost/shared/relay/core"
)

// This file has the calls by which the core reports events to the mailbox: a confirmation, a member that has left, the
// start of the relay, and a removal.

// Confirmed deletes the entries that the peer has received. If the drain has paused for one of them, Confirmed
// resumes it.
func (b *Mailbox) Confirmed(ctx context.Context, c *core.Conn, marks []uint64) error {
	// A replaced connection may still confirm what it got, because it is the same device. But if the phone has paired
	// again meanwhile, the same seqs name other messages in its new queue. So the mailbox id is that of the connection.
	if err := b.queues.confirm(ctx, c.Group, c.Member, c.MailboxID(), marks); err != nil {
		return err
	}
	if err := b.deps.Conns.NoticesConfirmed(ctx, c, noticesAmong(marks)); err != nil {
		return err
	}
	if !isPaused(c) {
		return nil
	}
	for _, mark := range marks {
		if markSeq(mark) == c.Drain.AwaitedSeq {
			return b.Drain(ctx, c)
		}
	}
	return nil
}

// Unconfirmed reports whether a member has anything to confirm.
func (b *Mailbox) Unconfirmed(m *core.Member) bool { return recipient{m}.hasUnconfirmed() }

// MemberLeft drops the ephemeral entries of the ended connection. It requests a push if stored messages remain, unless
// the silence of that connection has already caused one for them. left is the member as it was before it left, so it
// still names the connection.
func (b *Mailbox) MemberLeft(ctx context.Context, left *core.Member) error {
	m := recipient{left}
	if m.ephemeralCount() > 0 {
		if err := b.dropAllEphemeral(ctx, m); err != nil {
			return err
		}
	}
	// Frames that were posted and never confirmed are still in the queue. Which of them have had a push depends on the
	// evidence that the connection used: acknowledgements, pongs in one process, or activity on Lambda.
	switch {
	case m.storedCount() == 0:
		// Nothing waits.
	case m.Acknowledges():
		// Each message has a push of its own, which may still be deferred.
		return b.pushUnacknowledged(ctx, m)
	case !b.deps.Distributed:
		// A phone that stopped answering pings got its push then, and must not ring again when its connection ends.
		if needless, err := b.queues.isQuietAfter(ctx, m, b.deps.Waker.PushedWhileSilent(m.Conn)); err != nil || needless {
			return err
		}
		return b.deps.Waker.Push(ctx, m.Group, m.Key, m.tail())
	case m.Open():
		// Likewise on Lambda: everything was posted, and the phone may have got its push when it showed no activity.
		return b.pushUnconfirmedOnce(ctx, m)
	default:
		// The activity check may have requested the same push a moment ago. Of two such requests, the Waker drops one
		// that runs after the other has succeeded.
		return b.deps.Waker.PushForUnconfirmed(ctx, m.Member, m.tail())
	}
	return nil
}

// Recovered is called for each member when the relay starts. It counts the stored messages, and requests a push
// for them if the member was connected, or if the relay crashed (unclean) and so lost its push jobs.
func (b *Mailbox) Recovered(ctx context.Context, found *core.Member, unclean bool) (core.Recovered, error) {
	m := recipient{found}
	if m.Removed {
		// Count the frames that are still to be purged, because the purge subtracts them from the total.
		entries, err := b.queues.readAll(ctx, m.MailboxID)
		stored := 0
		for _, e := range entries {
			if e.isStored() {
				stored++
			}
		}
		return core.Recovered{Stored: stored}, err
	}
	woken := m.storedCount() > 0 && m.Token != "" && (unclean || !m.isOffline())
	if woken {
		if err := b.deps.Waker.PushAfterCrash(ctx, found, m.tail()); err != nil {
			return core.Recovered{}, err
		}
	}
	return core.Recovered{Stored: int(m.storedCount()), Woken: woken}, nil
}

// PurgeMailbox deletes the mailbox of a member.
func (b *Mailbox) PurgeMailbox(ctx context.Context, m *core.Member, why core.Purge) error {
	n, err := b.queues.purgeQueue(ctx, m.MailboxID)
	b.queues.logDropped(ctx, m, string(why), n)
	return err
}
