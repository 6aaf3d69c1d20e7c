package wake

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"blindpost/internal/util/sometimes"
	"blindpost/shared/push"
	"blindpost/shared/relay/core"
	"blindpost/shared/table"
)

// A sender that must know whether a message has reached its recipient gives it a tag. The recipient's item lists
// these tracked messages, and says which were pushed, so the sender can still find out if a report is lost.

// These limits keep the member item small, because each stored message writes it.
const (
	maxTracked = 64
	trackedFor = time.Hour
)

// trackedMessage is one record of core.AttrTracked. Its binary layout is stored.
type trackedMessage struct {
	Tag      uint64
	Seq      int64
	StoredAt uint32 // Unix seconds
	Pushed   bool
}

// trackedMessages are ordered oldest first.
type trackedMessages []trackedMessage

// trackedOf decodes the tracked messages of a member.
func trackedOf(m *core.Member) trackedMessages {
	raw := m.Kept(core.AttrTracked).Raw()
	if len(raw) == 0 {
		return nil
	}
	all := make(trackedMessages, len(raw)/binary.Size(trackedMessage{}))
	_, _ = binary.Decode(raw, binary.BigEndian, all) // raw is long enough
	return all
}

func (all trackedMessages) value() table.Value {
	raw, _ := binary.Append(nil, binary.BigEndian, all) // the records have a fixed size
	return table.Bytes(raw)
}

// ifKeptUnchanged holds as long as an attribute of m has the value that was read, or is still missing.
func ifKeptUnchanged(m *core.Member, name string) table.Cond {
	if v := m.Kept(name); v.Kind() != 0 {
		return table.IfEqual(name, v)
	}
	return table.IfNone(name)
}

// Track extends the update of m that stores message seq. It forgets old tracked messages, and tracks the new one
// unless tag is 0.
func Track(update *table.Op, m *core.Member, seq int64, tag uint64, now time.Time) {
	all := trackedOf(m)
	kept := slices.DeleteFunc(all, func(t trackedMessage) bool {
		return now.Sub(time.Unix(int64(t.StoredAt), 0)) > trackedFor
	})
	if tag == 0 && len(kept) == len(all) {
		return
	}
	if tag != 0 {
		kept = append(kept, trackedMessage{Tag: tag, Seq: seq, StoredAt: uint32(now.Unix())})
	}
	// A push job may have recorded a push since m was read, and this write would erase that.
	update.Conds = append(update.Conds, ifKeptUnchanged(m, core.AttrTracked))
	if len(kept) == 0 {
		update.Remove = append(update.Remove, core.AttrTracked)
		return
	}
	update.Set[core.AttrTracked] = kept[max(0, len(kept)-maxTracked):].value()
}

// Reached returns the tags of the messages that were pushed to m, or that m has confirmed.
func Reached(m *core.Member) (tags []uint64) {
	for _, t := range trackedOf(m) {
		if t.Pushed || t.Seq <= m.Kept(core.AttrConfirmed).Num() {
			tags = append(tags, t.Tag)
		}
	}
	return tags
}

// confirmsLate reports that m seems connected, but that it may take minutes to infer whether a message has arrived. On
// Lambda only later activity confirms for a peer that does not acknowledge.
func (w *Waker) confirmsLate(m *core.Member) bool {
	return w.env.Distributed && m.Conn != "" && !m.Acknowledges()
}

// WatchTracked is called for a tracked message that was stored for m. Its sender cannot wait for a late confirmation,
// so such a member gets a push after Limits.Silence, like one whose acknowledgement is missing.
func (w *Waker) WatchTracked(ctx context.Context, m *core.Member, seq int64, p *core.MessagePush) error {
	silence := w.env.Limits().Silence
	if !w.confirmsLate(m) || silence == 0 {
		return nil
	}
	return w.PushMessageAt(ctx, m, seq, p, w.env.Now().Add(silence))
}

// needsNoPush is Reachable, unless a sender waits for the push of WatchTracked. That is the case while m confirms late,
// and has a tracked message that is neither pushed nor confirmed.
func (w *Waker) needsNoPush(ctx context.Context, m *core.Member) (bool, error) {
	if w.confirmsLate(m) && len(Reached(m)) < len(trackedOf(m)) {
		return false, nil
	}
	return w.Reachable(ctx, m)
}

// newlyPushed returns the numbers of the tracked messages for which a push is the first. A push with content is for
// message seq alone, and a wake is for all that were stored when m was read.
func newlyPushed(m *core.Member, kind push.Kind, seq int64) (numbers []int64) {
	for _, t := range trackedOf(m) {
		if !t.Pushed && (kind == push.Wake || t.Seq == seq) {
			numbers = append(numbers, t.Seq)
		}
	}
	return numbers
}

// withPushed returns the value of core.AttrTracked in which the messages with these numbers are pushed.
func withPushed(m *core.Member, numbers []int64) table.Value {
	all := trackedOf(m)
	for i := range all {
		if slices.Contains(numbers, all[i].Seq) {
			all[i].Pushed = true
		}
	}
	return all.value()
}

// recordAccepted is recordOutcome for a push that the provider has accepted. The sender of a tracked message learns
// of the push from the report, or later from the member item. One of the two is enough, so a failed write is only
// logged. Failing the job instead would ring the phone again.
//
// memberUnreachable only makes the report say that m is not known to be online. That also holds for the connected
// member of WatchTracked, which may have lost its network.
func (w *Waker) recordAccepted(ctx context.Context, m *core.Member, kind push.Kind, seq int64) error {
	numbers := newlyPushed(m, kind, seq)
	if len(numbers) == 0 {
		return w.recordOutcome(ctx, m, memberUnreachable, nil)
	}
	reported := core.WithKept(m, core.AttrTracked, withPushed(m, numbers))
	// This sends the report, with the tags that Reached finds in the copy. It returns no error for an accepted push,
	// even if the report fails, so the write below is always tried.
	if err := w.recordOutcome(ctx, reported, memberUnreachable, nil); err != nil {
		return err
	}
	if err := w.savePushed(ctx, m, numbers); err != nil {
		w.env.Log.WarnContext(ctx, "failed to record the push of a tracked message", "error", err)
	}
	return nil
}

// savePushed records that the messages with these numbers were pushed. A sender may have tracked a new message
// during the push, and writing the list that was read before would erase it. So the write is conditional, and is
// repeated on the new list.
func (w *Waker) savePushed(ctx context.Context, m *core.Member, numbers []int64) error {
	for range w.env.Retry.Attempts(ctx) {
		set := table.Attrs{core.AttrTracked: withPushed(m, numbers)}
		_, err := w.env.Table.Write(ctx, m.WriteOp(set, m.IfMailboxID(), ifKeptUnchanged(m, core.AttrTracked)))
		if !sometimes.True(errors.Is(err, table.ErrCondition), "relay: the tracked messages changed during a push") {
			return err
		}
		latest, err := w.members.Get(ctx, m.Group, m.Key)
		if err != nil || latest == nil {
			return err
		}
		if latest.MailboxID != m.MailboxID || len(trackedOf(latest)) == 0 {
			return nil
		}
		m = latest
	}
	return table.ErrBusy
}
