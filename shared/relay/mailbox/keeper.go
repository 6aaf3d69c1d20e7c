package mailbox

import (
	"context"
	"fmt"

	"blindpost/shared/internal/core"
	"blindpost/shared/table"
)

// Confirmed takes frames that the peer has received out of its mailbox.
func (b *Mailbox) Confirmed(ctx context.Context, c *core.Conn, marks []uint64) error {
	// A replaced connection may still confirm what it got: it is the same device. It
	// confirms in the lane with which it has joined, not in that of a later incarnation.
	if err := b.lanes.confirm(ctx, c.Group, c.Member, c.Lane(), marks); err != nil {
		return err
	}
	if c.Drain.Paused == 0 {
		return nil
	}
	for _, mark := range marks {
		if markSeq(mark) == c.Drain.Paused {
			return b.Drain(ctx, c)
		}
	}
	return nil
}

// Unconfirmed reports whether a member has anything to confirm.
func (b *Mailbox) Unconfirmed(m *core.Member) bool { return box{m}.unconfirmed() }

// MemberLeft drops what was meant for the connection, and asks for a push if frames wait.
func (b *Mailbox) MemberLeft(ctx context.Context, left *core.Member) error {
	m := box{left}
	if m.transient() > 0 {
		if err := b.dropTransients(ctx, m); err != nil {
			return err
		}
	}
	// Frames that were posted and never confirmed are still in the lane.
	switch {
	case m.stored() == 0:
	case m.Acknowledges():
		return b.pushUnacknowledged(ctx, m)
	case !b.core.Distributed:
		if b.core.Waker.PushedWhileSilent(m.Conn) != m.tail() {
			b.poster.logPushError(ctx, b.core.Waker.Push(ctx, m.Group, m.Key, m.tail()))
		}
	case m.Open() && m.WokenUnheard() == m.tail():
		// All of it was posted, and the phone was woken for it: it is not woken again and
		// again because it gives no sign of life.
	default:
		return b.core.Waker.PushForUnconfirmed(ctx, m.Member, m.tail())
	}
	return nil
}

// Recovered counts what waits for a member, and asks for a push that may be lost.
func (b *Mailbox) Recovered(ctx context.Context, found *core.Member, unclean bool) (core.Recovered, error) {
	m := box{found}
	if m.Removed {
		// What is still to be purged is taken off the number of stored frames then.
		entries, err := b.lanes.readAll(ctx, m.Lane)
		stored := 0
		for _, e := range entries {
			if e.stored() {
				stored++
			}
		}
		return core.Recovered{Stored: stored}, err
	}
	woken := m.stored() > 0 && m.Token != "" && (unclean || m.Conn != "")
	if woken {
		if err := b.core.Waker.PushAfterCrash(ctx, found, m.tail()); err != nil {
			return core.Recovered{}, err
		}
	}
	return core.Recovered{Stored: int(m.stored()), Woken: woken}, nil
}

// Purge deletes the mailbox of a member.
func (b *Mailbox) Purge(ctx context.Context, m *core.Member, why core.Purge) error {
	n, err := b.lanes.purgeLane(ctx, m.Lane)
	b.lanes.dropped(ctx, m, string(why), n)
	return err
}

// purgeLane deletes all entries of a lane whose member was deleted, and returns how
// many stored ones there were.
func (ls *laneStore) purgeLane(ctx context.Context, lane string) (int, error) {
	stored := 0
	q := table.Query{Partition: lanePartition(lane), Limit: table.MaxTransaction}
	for {
		p, err := ls.core.Table.Query(ctx, q)
		if err != nil {
			return stored, fmt.Errorf("failed to read a lane: %w", err)
		}
		ops := make([]table.Op, 0, len(p.Items))
		for _, it := range p.Items {
			if isStored(it) {
				stored++
			}
			ops = append(ops, table.Op{Action: table.Delete, Key: it.Key})
		}
		if len(ops) > 0 {
			if err := ls.core.Table.Transact(ctx, ops); err != nil {
				return stored, fmt.Errorf("failed to purge a lane: %w", err)
			}
		}
		if !p.More {
			return stored, nil
		}
		q.After = p.Next
	}
}
