package mailbox

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"blindpost/shared/gateway"
	"blindpost/shared/queue"
	"blindpost/shared/relay/core"
)

// This file handles acknowledgements that do not come. Each post to a member that acknowledges schedules a timeout job,
// which may request a push and send a probe.
//
// The push for such a member is deferred: a message gets it only if its acknowledgement is late. Member.AckOverdue is
// the highest seq for which that has happened. Exactly one of the following requests the push, unless they race:
//
//   - the sender's handler, if an earlier message is overdue already (pushOrDefer);
//   - the message's own timeout job, which also raises AckOverdue (pushIfUnacknowledged);
//   - the end of the connection, for the messages above AckOverdue (pushUnacknowledged in push.go).
//
// A probe is an empty frame that names the last posted entry as its predecessor. It makes the peer repeat a lost
// acknowledgement, or notice that an entry is missing. The relay does not send the entry again instead: a working
// connection loses nothing, and retransmitting would send whole mailboxes to phones that have lost their network.

// JobAckTimeout is the kind of job that the dialect passes to [Mailbox.AckTimeout].
const JobAckTimeout = "ack_timeout"

const (
	// firstProbe is the delay of the first timeout if Limits.Silence is 0. The pauses between probes start at twice
	// this, and double.
	firstProbe = 10 * time.Second
	// lastProbe is the longest pause between probes.
	lastProbe = 10 * time.Minute
)

// ackWatch is the body of a JobAckTimeout.
type ackWatch struct {
	Group  string       `json:"g"`
	Member string       `json:"m"`
	Conn   gateway.Conn `json:"c"`
	// Last is the seq of the posted entry whose acknowledgement is awaited. It is 0 if nothing was posted.
	Last int64 `json:"l"`
	// Stored is the seq of the message that gets a push unless it is acknowledged, or 0. Message is the data for
	// its push job.
	Stored  int64             `json:"s,omitempty"`
	Message *core.MessagePush `json:"e,omitempty"`
	// Epoch is that of Conn if the sender's handler has deferred the push. It is 0 if a drain has sent this job.
	Epoch int64 `json:"p,omitempty"`
	// Waited is the pause since the previous probe. It is 0 in the first job.
	Waited time.Duration `json:"w,omitempty"`
}

// awaitsAck reports whether the job is for a posted entry, and so may have to probe.
func (w ackWatch) awaitsAck() bool { return w.Last != 0 }

// owesPush reports whether the job is responsible for the push of a stored message.
func (w ackWatch) owesPush() bool { return w.Stored != 0 }

// isReminder reports whether the push only reminds the member of a backlog. The first push for each of its messages was
// requested or deferred when that message was stored.
func (w ackWatch) isReminder() bool { return w.Epoch == 0 }

// watchAck schedules the timeout job w for the current connection of m.
func (po *poster) watchAck(ctx context.Context, m recipient, w ackWatch) error {
	w.Group = m.Group
	w.Member = m.Key
	w.Conn = m.Conn
	body, err := json.Marshal(w)
	if err != nil {
		return fmt.Errorf("failed to encode a job: %w", err)
	}
	return po.deps.Jobs.Schedule(ctx, po.dialect, JobAckTimeout, body, po.deps.Now().Add(cmp.Or(w.Waited, po.deps.Limits().Silence, firstProbe)))
}

// postAndWatch posts the entry that was just appended for an open member, and schedules its timeout.
func (po *poster) postAndWatch(ctx context.Context, m recipient, e *entry) error {
	if err := po.postNumbered(ctx, m, e, m.lastUnacked()); err != nil {
		return err
	}
	w := po.pushOrDefer(ctx, m, e)
	w.Last = e.seq
	return po.watchAck(ctx, m, w)
}

// watchUnposted arranges the push for a new entry that was not posted, because the member is draining or its connection
// is gone.
func (po *poster) watchUnposted(ctx context.Context, m recipient, e *entry) error {
	w := po.pushOrDefer(ctx, m, e)
	if !w.owesPush() {
		return nil
	}
	return po.watchAck(ctx, m, w)
}

// pushOrDefer requests the push for a new entry at once if an earlier message is already overdue. Otherwise, or if that
// request fails, it returns a watch that owes the push.
func (po *poster) pushOrDefer(ctx context.Context, m recipient, e *entry) ackWatch {
	if !e.wantsPush(po.deps.Now()) {
		return ackWatch{}
	}
	p := e.pushJobData(m)
	if isSilent := m.AckOverdue() != 0 && m.confirmedNothingFrom(m.AckOverdue()); isSilent {
		if err := po.deps.Waker.PushForUnacked(ctx, m.Member, e.seq, p); err == nil {
			return ackWatch{}
		}
	}
	return ackWatch{Stored: e.seq, Message: p, Epoch: m.Epoch}
}

// AckTimeout runs when the acknowledgement of an entry is due. If it is missing, the member gets a
// push, and a probe: the acknowledgement may have been lost, or the entry never posted.
func (b *Mailbox) AckTimeout(ctx context.Context, j queue.Job) error {
	var w ackWatch
	if err := json.Unmarshal(j.Body, &w); err != nil {
		return fmt.Errorf("failed to decode a job of kind %q: %w", j.Kind, err)
	}
	m, err := b.queues.find(ctx, w.Group, w.Member)
	if err != nil || !m.exists() {
		return err
	}
	if err := b.pushIfUnacknowledged(ctx, m, w); err != nil {
		return err
	}
	allAcknowledged := m.Open() && m.lastUnacked() == 0
	if m.Conn != w.Conn || !w.awaitsAck() || allAcknowledged {
		return nil
	}
	return b.probe(ctx, m, w)
}

// pushIfUnacknowledged requests the push for entry w.Stored if it is still unacknowledged. If the connection has ended
// meanwhile, pushUnacknowledged may be responsible for that push, and the phone must not ring twice.
func (b *Mailbox) pushIfUnacknowledged(ctx context.Context, m recipient, w ackWatch) error {
	if !w.owesPush() {
		return nil
	}
	// The job of message 6 runs before that of message 5, and raises AckOverdue to 6. Then the connection ends, and its
	// handler pushes only for messages above 6. So the job of message 5 must still push. So must the job of message 6,
	// if it died after raising the number and now runs again.
	skippedByDisconnect := w.Stored <= m.AckOverdue()
	if w.isReminder() && m.Conn != w.Conn && !skippedByDisconnect {
		return nil // the end of the connection, or the drain of the next one, takes over the reminder
	}
	if unacked, err := b.Unacknowledged(ctx, m.Member, w.Stored); err != nil || !unacked {
		return err
	}
	if m.Acknowledges() { // on the same connection, or on one that has replaced it
		return b.deps.Waker.PushForUnacked(ctx, m.Member, w.Stored, w.Message)
	}
	// The member is offline, or has come back without acknowledgements.
	if hasNotReconnected := m.Epoch == w.Epoch; hasNotReconnected && !skippedByDisconnect {
		// The handler of the disconnect pushes for the entries that it finds in the queue. It may have died after
		// taking the member offline, so make sure that it finishes. It cannot find an entry that was evicted.
		held, err := b.Holds(ctx, m.Member, w.Stored)
		if err != nil {
			return err
		}
		if held {
			return b.deps.Sessions.EnsureEnd(ctx, w.Conn)
		}
	}
	return b.deps.Waker.PushMessage(ctx, m.Member, w.Stored, w.Message)
}

// probe asks the peer for the acknowledgement of w.Last, and schedules the next probe.
func (b *Mailbox) probe(ctx context.Context, m recipient, w ackWatch) error {
	if last, err := b.isLastUnacked(ctx, m, w.Last); err != nil || !last {
		return err // the entry is acknowledged, or the job of a later entry probes
	}
	err := b.poster.postEmpty(ctx, m, noNumber, w.Last)
	if errors.Is(err, gateway.ErrGone) {
		b.deps.Sessions.ReportLost(ctx, m.Member)
		return nil
	}
	// After any other error the next probe is the retry.
	return b.poster.watchAck(ctx, m, ackWatch{Last: w.Last, Waited: min(2*cmp.Or(w.Waited, firstProbe), lastProbe)})
}

// isLastUnacked reports whether an entry is the last one posted, and is not acknowledged. Only the job of that entry
// probes, so a burst of messages does not cause a burst of probes.
func (b *Mailbox) isLastUnacked(ctx context.Context, m recipient, seq int64) (bool, error) {
	if !m.Open() {
		c, err := b.deps.Conns.Load(ctx, m.Conn)
		if err != nil || c == nil || c.Drain.Posted > seq {
			return false, err
		}
		// The drain waits for this very acknowledgement, so the probe is due even if the entry has left the queue.
		if c.Drain.AwaitedSeq == seq {
			return true, nil
		}
		// A slow drain has posted the entry and has not saved its progress yet. It may still pause or end there, and
		// then no later job would probe. So the entry counts as the last while it is in the queue.
		return b.Holds(ctx, m.Member, seq)
	}
	// All entries of an open member have been posted, so the last one posted is the last in the queue. A page of two
	// shows whether another entry follows this one.
	entries, err := b.queues.readPage(ctx, m.MailboxID, seq-1, 2)
	return len(entries) == 1 && entries[0].seq == seq, err
}

// Holds reports whether the entry with this seq is still in the queue of a member.
func (b *Mailbox) Holds(ctx context.Context, m *core.Member, seq int64) (bool, error) {
	_, found, err := b.deps.Find(ctx, entryKey(m.MailboxID, seq), "a frame that was posted")
	return found, err
}

// Unacknowledged implements [core.Confirmer]. Unlike Holds, it can be true for a message that was evicted, whose push
// is still due.
func (b *Mailbox) Unacknowledged(ctx context.Context, member *core.Member, seq int64) (bool, error) {
	switch m := (recipient{member}); {
	case m.storedCount() == 0:
		return false, nil
	case m.confirmedNothingFrom(seq):
		return true, nil
	}
	// This message or a later one was confirmed. Pongs and activity may confirm out of order, so only the queue can tell.
	return b.Holds(ctx, member, seq)
}

// confirmedNothingFrom reports, without a read, that m has stored messages, and that its latest confirmation was for an
// entry before seq.
func (m recipient) confirmedNothingFrom(seq int64) bool {
	return m.storedCount() > 0 && m.Kept(attrConfirmed).Num() < seq
}
