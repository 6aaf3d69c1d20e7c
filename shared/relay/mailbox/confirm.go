package mailbox

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"blindpost/shared/base/sometimes"
	"blindpost/shared/internal/core"
	"blindpost/shared/internal/trail"
	"blindpost/shared/table"
)

// confirm deletes confirmed entries from a lane. A second confirmation is harmless.
func (ls *laneStore) confirm(ctx context.Context, group, key, lane string, marks []uint64) error {
	_, err := ls.takeOut(ctx, trail.Entry{Group: group, To: key, What: trail.Confirmed}, lane, marks)
	return err
}

// takeOut deletes entries from a lane. t names the member, and says to the trail why they go.
// It returns the marks of those that were gone already.
func (ls *laneStore) takeOut(ctx context.Context, t trail.Entry, lane string, marks []uint64) (missing []uint64, err error) {
	const chunk = (table.MaxTransaction - 1) / 2 // an entry may be two items
	for part := range slices.Chunk(marks, chunk) {
		if missing, err = ls.confirmPart(ctx, t, lane, part, missing); err != nil {
			return missing, fmt.Errorf("failed to confirm delivery: %w", err)
		}
	}
	return missing, nil
}

// sent is for stored frames that were posted by a front that confirms nothing. Where handlers
// run in many processes, a sign of life confirms them; first says that none is looked for yet.
func (pn *postNotes) sent(ctx context.Context, m box, first bool, marks ...uint64) error {
	if pn.core.Distributed {
		return pn.noteMarks(ctx, m, first, marks)
	}
	return pn.lanes.confirm(ctx, m.Group, m.Key, m.Lane, marks)
}

// letGo makes room in a mailbox that was full when m was read: of the messages that were posted
// to its connection and wait for a sign of life, the oldest counts as delivered. It reports
// whether to read the member again. A notice takes no room, and waits on.
func (pn *postNotes) letGo(ctx context.Context, m box) (bool, error) {
	if !pn.core.Distributed || m.Conn == "" || m.Acknowledges() {
		return false, nil
	}
	c, err := pn.core.Conns.Load(ctx, m.Conn)
	if err != nil || c == nil {
		return false, err
	}
	marks := notesOf(c).marks()
	i := slices.IndexFunc(marks, func(mark uint64) bool { return mark&owedMark == 0 })
	if i < 0 {
		return false, nil
	}
	dropped, err := pn.lanes.dropFull(ctx, m, marks[i], "unconfirmed_at_cap")
	if err != nil || !dropped {
		return true, err
	}
	return true, pn.forgetMark(ctx, m.Conn, marks[i])
}

// dropFull drops one stored frame of a mailbox, on condition that it is as full as it was: others
// make room at the same time. It reports whether the frame is gone.
func (ls *laneStore) dropFull(ctx context.Context, m box, mark uint64, rule string) (bool, error) {
	ops := m.dropOps(mark, m.ifCount(attrStored, m.stored()))
	err := ls.core.Table.Transact(ctx, ops)
	if err == nil {
		ls.dropped(ctx, m.Member, rule, 1)
		return true, nil
	}
	if !sometimes.True(errors.Is(err, table.ErrCondition), "mailbox: another handler made room") {
		return false, fmt.Errorf("failed to make room in a mailbox: %w", err)
	}
	_, found, err := ls.core.Find(ctx, ops[0].Key, "a frame that was posted")
	return err == nil && !found, err
}

// confirmPart appends to missing what was gone.
func (ls *laneStore) confirmPart(ctx context.Context, t trail.Entry, lane string, marks, missing []uint64) ([]uint64, error) {
	err := ls.confirmTogether(ctx, t, lane, marks)
	if !sometimes.True(errors.Is(err, table.ErrCondition), "mailbox: a confirmed entry was gone") {
		return missing, err
	}
	if len(marks) == 1 {
		// It is deleted already, or has expired. What has expired must go too: it would
		// come back if the clock were set back. The counters include it, as they do all
		// that has expired.
		return append(missing, marks[0]), ls.core.Table.Transact(ctx, deleteOps(lane, marks[0]))
	}
	for i := range marks {
		if missing, err = ls.confirmPart(ctx, t, lane, marks[i:i+1], missing); err != nil {
			break
		}
	}
	return missing, err
}

func (ls *laneStore) confirmTogether(ctx context.Context, t trail.Entry, lane string, marks []uint64) error {
	ops := make([]table.Op, 0, len(marks)+1)
	var stored, transient, owed, last int64
	for _, mark := range marks {
		switch {
		case mark&transientMark != 0:
			transient++
		case mark&owedMark != 0:
			owed++
		default:
			stored++
			last = max(last, markSeq(mark))
		}
		del := deleteOps(lane, mark)
		del[0].Conds = []table.Cond{table.IfExists()}
		ops = append(ops, del...)
	}
	add := make(map[string]int64, 3)
	if stored != 0 {
		add[attrStored] = -stored
	}
	if transient != 0 {
		add[attrTransient] = -transient
	}
	if owed != 0 {
		add[attrOwed] = -owed
	}
	m := &core.Member{Group: t.Group, Key: t.To, Lane: lane}
	update := m.WriteOp(nil, m.IfLane())
	update.Add = add
	if last != 0 && t.What == trail.Confirmed {
		update.Set = table.Attrs{attrConfirmed: table.Number(last)}
	}
	ops = append(ops, update)
	if err := ls.core.Table.Transact(ctx, ops); err != nil {
		return err
	}
	ls.core.Observer.Confirmed(int(stored))
	for _, mark := range marks {
		if mark&(transientMark|owedMark) == 0 {
			t.Seq = markSeq(mark)
			ls.core.Trail.Add(ctx, t)
		}
	}
	return nil
}

// dropOps drop one stored frame of a mailbox, if it is still there.
func (m box) dropOps(mark uint64, conds ...table.Cond) []table.Op {
	ops := deleteOps(m.Lane, mark)
	ops[0].Conds = []table.Cond{table.IfExists()}
	update := m.WriteOp(nil, append(conds, m.IfLane())...)
	update.Add = map[string]int64{attrStored: -1}
	return append(ops, update)
}

// deleteOps delete an entry: one operation, or two for a frame in two items.
func deleteOps(lane string, mark uint64) []table.Op {
	seq := markSeq(mark)
	ops := []table.Op{{Action: table.Delete, Key: laneKey(lane, seq)}}
	if mark&pairMark != 0 {
		ops = append(ops, table.Op{Action: table.Delete, Key: laneKey(lane, seq-1)})
	}
	return ops
}
