package mailbox

import (
	"context"
	"errors"
	"fmt"

	"blindpost/shared/base/keylock"
	"blindpost/shared/base/memo"
	"blindpost/shared/base/sometimes"
	"blindpost/shared/internal/trail"
	"blindpost/shared/table"
)

// laneStore reads and writes the entries of lanes, and their counters in the member items.
type laneStore struct {
	core    deps
	locks   *keylock.Set     // the innermost: a handler that holds one takes no other lock
	weights memo.Map[weight] // by lane
}

// append puts an entry into the lane of m under the next number, on condition
// that lane, tail, connection and fence of m are as they were read.
// table.ErrCondition means: read again. On success e.seq is set.
func (ls *laneStore) append(ctx context.Context, m box, e *entry, l *Letter) error {
	if err := ls.core.Table.Transact(ctx, ls.appendOps(m, e, l)); err != nil {
		return fmt.Errorf("failed to append to a lane: %w", err)
	}
	return nil
}

// appendOps makes the operations of append, the one on m first. l is nil for a notice.
func (ls *laneStore) appendOps(m box, e *entry, l *Letter) []table.Op {
	e.pair = len(e.frame.Data) > partSize
	e.seq = m.tail() + 1
	if e.pair {
		e.seq++
	}
	update := m.WriteOp(table.Attrs{attrTail: table.Number(e.seq)}, append(m.IfConnState(), m.IfLane(), m.ifTail())...)
	switch {
	case e.conn != "":
		update.Add = map[string]int64{attrTransient: 1}
	case e.owed:
		update.Add = map[string]int64{attrOwed: 1}
	default:
		update.Add = map[string]int64{attrStored: 1}
	}
	if l != nil {
		sender := l.Sender
		// On condition that the fence is as it was read: a newer connection of the
		// sender may have raised it since, and it must not fall.
		update.Conds = append(update.Conds, m.ifFence(sender))
		update.Set[fence(sender.Lane())] = table.Number(sender.Epoch)
		if id := l.recordedAs(); id != "" {
			update.Set[lastFrame(sender.Lane())] = table.String(id)
			update.Set[lastSeq(sender.Lane())] = table.Number(e.seq)
		}
	}
	return append([]table.Op{update}, e.putOps(m.Lane, ls.core.Now(), ls.core.Limits().MessageTTL)...)
}

func (m box) ifTail() table.Cond {
	if m.tail() == 0 {
		return table.IfNone(attrTail)
	}
	return table.IfEqual(attrTail, table.Number(m.tail()))
}

// readLane reads entries after a number, at most limit. It returns none only at the end
// of the lane: it reads on after a page whose entries have all expired.
func (ls *laneStore) readLane(ctx context.Context, lane string, after int64, limit int) ([]*entry, error) {
	q := table.Query{Partition: lanePartition(lane), After: laneSort(after), Limit: limit}
	for {
		p, err := ls.core.Table.Query(ctx, q)
		if err != nil {
			return nil, fmt.Errorf("failed to read a lane: %w", err)
		}
		if len(p.Items) == 0 && p.More {
			q.After = p.Next
			continue
		}
		if n := len(p.Items); n > 0 && p.Items[n-1].Attrs[entFirst].Num() == 1 {
			// The page ends in the middle of a frame.
			rest, err := ls.core.Table.Query(ctx, table.Query{
				Partition: q.Partition, After: p.Items[n-1].Key.Sort, Limit: 1,
			})
			if err != nil {
				return nil, fmt.Errorf("failed to read a lane: %w", err)
			}
			p.Items = append(p.Items, rest.Items...)
		}
		return entriesFrom(p.Items)
	}
}

// readAll reads a whole lane.
func (ls *laneStore) readAll(ctx context.Context, lane string) ([]*entry, error) {
	return ls.readAfter(ctx, lane, 0)
}

// readAfter reads all entries after a number.
func (ls *laneStore) readAfter(ctx context.Context, lane string, after int64) ([]*entry, error) {
	items, err := ls.readItems(ctx, lane, after)
	if err != nil {
		return nil, err
	}
	return entriesFrom(items)
}

func (ls *laneStore) readItems(ctx context.Context, lane string, after int64) ([]table.Item, error) {
	q := table.Query{Partition: lanePartition(lane)}
	if after != 0 {
		q.After = laneSort(after)
	}
	items, err := table.QueryAll(ctx, ls.core.Table, q)
	if err != nil {
		return nil, fmt.Errorf("failed to read a lane: %w", err)
	}
	return items, nil
}

// recount sets the counters of a lane to the number of entries that are there. The
// counters include expired entries, so they can be too high; that matters only when the
// cap is reached. They are too low when a clock is set back after a recount, and what had
// expired is there again. It reports whether to read the member again, because the
// counters or the member have changed.
func (ls *laneStore) recount(ctx context.Context, m box) (bool, error) {
	items, err := ls.readItems(ctx, m.Lane, 0)
	if err != nil {
		return false, err
	}
	return ls.setCounts(ctx, m, items)
}

// setCounts is recount for a caller that has read all items of the lane after m.
func (ls *laneStore) setCounts(ctx context.Context, m box, items []table.Item) (bool, error) {
	var stored, transient int64
	for _, it := range items {
		if it.Attrs[entFirst].Num() == 1 {
			continue // its second half counts
		}
		switch _, bound := it.Attrs[entConn]; {
		case bound:
			transient++
		case isStored(it):
			stored++
		}
	}
	if stored == m.stored() && transient == m.transient() {
		return false, nil
	}
	set := table.Attrs{attrStored: table.Number(stored), attrTransient: table.Number(transient)}
	_, err := ls.core.Table.Write(ctx, m.WriteOp(set, m.IfLane(), m.ifTail(),
		m.ifCount(attrStored, m.stored()), m.ifCount(attrTransient, m.transient())))
	if sometimes.True(errors.Is(err, table.ErrCondition), "mailbox: a lane changed during a recount") {
		return true, nil // changed by another handler
	}
	if err != nil {
		return false, fmt.Errorf("failed to recount a lane: %w", err)
	}
	if stored < m.stored() {
		ls.dropped(ctx, m.Member, trail.Expired, int(m.stored()-stored))
	}
	return true, nil
}
