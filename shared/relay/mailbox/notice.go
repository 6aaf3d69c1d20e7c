package mailbox

import (
	"context"

	"blindpost/shared/internal/core"
	"blindpost/shared/table"
)

// Owed is a notice of the relay itself that a member must get. It waits in the queue of the
// member, in its place, and each connection gets it until one has confirmed it. It does not
// expire, and counts against no cap.
type Owed struct {
	to recipient
	e  *entry
}

// Owe makes the operations that owe a notice to a member as it was read, for a transaction of
// the dialect; the first one is on the member. After the transaction comes [Mailbox.PayOwed].
// If another frame came since the member was read, the transaction fails with
// table.ErrCondition; see also [Mailbox.LockLane].
func (b *Mailbox) Owe(to *core.Member, f core.Frame) (*Owed, []table.Op) {
	o := &Owed{recipient{to}, &entry{frame: f, notice: true}}
	return o, b.queues.appendOps(o.to, o.e, nil)
}

// Seq is the number of the notice, by which the dialect finds it again.
func (o *Owed) Seq() int64 { return o.e.seq }

// PayOwed hands a notice to its member, if that is connected.
func (b *Mailbox) PayOwed(ctx context.Context, o *Owed) error {
	_, err := b.poster.dispatch(ctx, o.to, o.e)
	return err
}

// FindOwed looks for a notice that is owed to a member; nil if it was confirmed.
func (b *Mailbox) FindOwed(ctx context.Context, to *core.Member, seq int64) (*Owed, error) {
	if seq == 0 {
		return nil, nil
	}
	it, found, err := b.core.Find(ctx, entryKey(to.Lane, seq), "a notice")
	if err != nil || !found {
		return nil, err
	}
	e, err := entryFrom(it)
	if err != nil || !e.notice {
		return nil, err
	}
	return &Owed{recipient{to}, e}, nil
}

// LockLane keeps other handlers of this process from appending to the queue of a member.
func (b *Mailbox) LockLane(ctx context.Context, group, key string) (unlock func(), err error) {
	held, err := b.queues.locks.Lock(ctx, group, key)
	if err != nil {
		return nil, err
	}
	return held.Unlock, nil
}
