package mailbox

import (
	"context"
	"slices"
	"time"

	"blindpost/shared/push"
	"blindpost/shared/relay/core"
)

// This file decides which stored messages get a push, and builds the notification. That takes two steps. A handler
// requests a push from the Waker, which queues a job. When the job runs, it calls PushMessage if it carries a
// core.MessagePush, and otherwise Push. Both report false if the push has become needless.

// pushExpired reports whether the push TTL that the sender gave the entry has passed.
func (e *entry) pushExpired(now time.Time) bool {
	return e.hints.PushTTL > 0 && !now.Before(e.pushDeadline())
}

// pushDeadline is when a push for a stored entry is of no more use.
func (e *entry) pushDeadline() time.Time {
	if own := e.written.Add(e.hints.PushTTL); e.hints.PushTTL > 0 && own.Before(e.expires) {
		return own
	}
	return e.expires
}

// wantsPush reports whether the entry is a stored message whose hints allow a push now.
func (e *entry) wantsPush(now time.Time) bool {
	return e.isStored() && e.hints.Urgency != UrgencyNone && !e.pushExpired(now)
}

// pushJobData returns the data that the push job needs in case the entry is evicted before the job runs. It
// returns nil if the sender has set neither hints nor Expendable; the job then reads the entry from the queue.
func (e *entry) pushJobData(m recipient) *core.MessagePush {
	if !e.expendable && e.hints == (Hints{}) {
		return nil
	}
	p := &core.MessagePush{MailboxID: m.MailboxID, Until: e.pushDeadline().UnixMilli(), LowUrgency: e.hints.Urgency == UrgencyLow}
	if len(e.frame.Data) <= push.MaxPayload {
		p.Frame = e.frame.Data
	}
	return p
}

// requestPush asks for the push of an entry, if it wants one.
func (po *poster) requestPush(ctx context.Context, m recipient, e *entry) error {
	if !e.wantsPush(po.deps.Now()) {
		return nil
	}
	return po.deps.Waker.PushMessage(ctx, m.Member, e.seq, e.pushJobData(m))
}

// pushUnacknowledged runs when a member that acknowledges has left. It requests the pushes that were deferred for its
// connection (see acktimeout.go). If there are none, the newest unacknowledged message gets a push as a reminder.
// Entries up to m.AckOverdue are skipped, because their timeouts request their pushes.
func (b *Mailbox) pushUnacknowledged(ctx context.Context, m recipient) error {
	if m.AckOverdue() == m.tail() {
		return nil
	}
	entries, err := b.queues.readAfter(ctx, m.MailboxID, m.AckOverdue())
	if err != nil {
		return err
	}
	now := b.deps.Now()
	// An entry above m's tail was appended after the member had left, and its sender has dispatched it.
	entries = slices.DeleteFunc(entries, func(e *entry) bool { return e.seq > m.tail() || !e.wantsPush(now) })
	for i, e := range entries {
		// The entries that were stored during this connection are the newest, and their pushes were deferred. So the last
		// entry is either one of them, or the reminder.
		if e.deferredInEpoch == m.Epoch || i == len(entries)-1 {
			if err := b.deps.Waker.PushMessage(ctx, m.Member, e.seq, e.pushJobData(m)); err != nil {
				return err
			}
		}
	}
	return nil
}

// PushMessage implements [core.Confirmer]. It builds the push from p, so that it works for a message that was evicted.
// It reports false if the push has expired, the member has paired again, the message is confirmed, or another job has
// claimed the same repeat.
func (b *Mailbox) PushMessage(ctx context.Context, m *core.Member, seq int64, p *core.MessagePush) (push.Notification, bool, error) {
	left := time.UnixMilli(p.Until).Sub(b.deps.Now())
	if left <= 0 || p.MailboxID != m.MailboxID {
		return push.Notification{}, false, nil
	}
	if unacked, err := b.Unacknowledged(ctx, m, seq); err != nil || !unacked {
		return push.Notification{}, false, err
	}
	if p.Repeat != 0 {
		// A repeat may have been requested twice, and only the job that claims it rings the phone; see repeat.go.
		if claimed, err := b.claimRepeat(ctx, m, seq, p.Repeat); err != nil || !claimed {
			return push.Notification{}, false, err
		}
	}
	n, ok := b.dialect.BuildPush(m, core.Frame{Data: p.Frame})
	n.TTL = min(n.TTL, left)
	n.LowUrgency = p.LowUrgency
	return n, ok, nil
}

// Push builds the push for the stored message numbered seq. If that message is gone or needs no push, but another
// one does, Push builds a wake: a push without content, which only tells the phone to connect.
func (b *Mailbox) Push(ctx context.Context, offline *core.Member, seq int64) (push.Notification, bool, error) {
	m := recipient{offline}
	if m.storedCount() == 0 {
		return push.Notification{}, false, nil
	}
	e, err := b.queues.entryForPush(ctx, m, seq)
	if err != nil || e == nil {
		return push.Notification{}, false, err
	}
	n, ok := b.dialect.BuildPush(m.Member, e.frame)
	if left := e.pushDeadline().Sub(b.deps.Now()); left > 0 {
		n.TTL = min(n.TTL, left)
	}
	if ok && e.seq != seq {
		n, err = n.AsWake() // that other message has a push job of its own, so its content is not sent twice
	} else {
		n.LowUrgency = e.hints.Urgency == UrgencyLow && n.Kind == push.Content
	}
	return n, ok, err
}

// isQuietAfter reports whether nothing but messages with UrgencyNone has been appended after the entry pushed, which is 0
// if there was no push. A phone without acknowledgements loses its network, and rings for message 1. Message 2 is quiet.
// If that counted as growth of the queue, the phone would get a wake, because message 1 still wants a push.
func (qs *queueStore) isQuietAfter(ctx context.Context, m recipient, pushed int64) (bool, error) {
	appended := m.tail() - pushed
	if appended == 0 {
		return true, nil
	}
	if pushed == 0 || appended > m.storedCount() { // the answer needs no read
		return false, nil
	}
	entries, err := qs.readAfter(ctx, m.MailboxID, pushed)
	if err != nil {
		return false, err
	}
	// Entries are counted, because one that has left the queue may have wanted a push.
	var quiet int64
	for _, e := range entries {
		if e.seq <= m.tail() && e.hints.Urgency == UrgencyNone {
			quiet++
		}
	}
	return quiet == appended, nil
}

// entryForPush returns the entry with this seq if it wants a push. Otherwise it returns the entry whose push has the
// latest deadline, or nil if none wants one. If it finds that all stored messages have expired, it corrects the
// counter.
func (qs *queueStore) entryForPush(ctx context.Context, m recipient, seq int64) (*entry, error) {
	now := qs.deps.Now()
	it, found, err := qs.deps.Find(ctx, entryKey(m.MailboxID, seq), "the frame of a push")
	if err != nil {
		return nil, err
	}
	if found {
		if e, err := entryFrom(it); err != nil || e.wantsPush(now) {
			return e, err
		}
	}
	entries, err := qs.readAll(ctx, m.MailboxID)
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(entries, (*entry).isStored) {
		// The frames that the counter counts have expired.
		_, err = qs.recount(ctx, m)
		return nil, err
	}
	var longest *entry
	for _, e := range entries {
		if e.wantsPush(now) && (longest == nil || e.pushDeadline().After(longest.pushDeadline())) {
			longest = e
		}
	}
	return longest, nil
}
