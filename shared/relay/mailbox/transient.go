package mailbox

import (
	"context"

	"blindpost/shared/internal/core"
)

// dropTransients takes the entries out of the lane of m that are bound to the
// connection with which m has left, or to an earlier one.
func (b *Mailbox) dropTransients(ctx context.Context, m box) error {
	entries, err := b.lanes.readAll(ctx, m.Lane)
	if err != nil {
		return err
	}
	var marks []uint64
	for _, e := range entries {
		if e.conn == "" || e.epoch > m.Epoch {
			continue
		}
		if err := b.dropTransient(ctx, m, e); err != nil {
			return err
		}
		marks = append(marks, e.mark())
	}
	return b.lanes.confirm(ctx, m.Group, m.Key, m.Lane, marks)
}

// dropTransient tells the sender of a live frame that it did not arrive.
func (b *Mailbox) dropTransient(ctx context.Context, m box, e *entry) error {
	if !e.live {
		return nil
	}
	b.core.Observer.Dropped(core.ClassLive, "connection_lost", 1)
	f, ok := b.dialect.Undelivered(m.Key)
	if !ok {
		return nil
	}
	return b.NotifyMember(ctx, m.Group, e.sender, f)
}
