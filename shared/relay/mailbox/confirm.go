package mailbox

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"blindpost/internal/util/sometimes"
	"blindpost/shared/relay/core"
	"blindpost/shared/relay/trail"
	"blindpost/shared/table"
)

// This file deletes entries from a queue. Each deletion lowers the member's counter in the same transaction, on
// condition that the entry exists. So if two handlers delete one entry, the counter falls once.

// confirm deletes the entries that a member has received. A second confirmation is harmless.
func (qs *queueStore) confirm(ctx context.Context, group, key, mailboxID string, marks []uint64) error {
	_, err := qs.remove(ctx, trail.Entry{Group: group, To: key, What: trail.Confirmed}, mailboxID, marks)
	return err
}

// removeUnlogged deletes ephemeral entries or notices, whether they were posted or dropped. The metrics and the
// delivery log record only the deletion of stored messages, so the reason does not matter.
func (qs *queueStore) removeUnlogged(ctx context.Context, m recipient, entries ...*entry) (missing []uint64, _ error) {
	marks := make([]uint64, len(entries))
	for i, e := range entries {
		marks[i] = e.mark()
	}
	return qs.remove(ctx, trail.Entry{Group: m.Group, To: m.Key, What: trail.Confirmed}, m.MailboxID, marks)
}

// remove deletes entries from a queue, and returns the marks of those that were already gone. event is the record for
// the delivery log: its Group and To name the member, and its What and Why give the reason.
func (qs *queueStore) remove(ctx context.Context, event trail.Entry, mailboxID string, marks []uint64) (missing []uint64, _ error) {
	const batchSize = (table.MaxTransaction - 1) / 2 // one operation is for the member item, and an entry may take two
	for batch := range slices.Chunk(marks, batchSize) {
		gone, err := qs.removeBatch(ctx, event, mailboxID, batch)
		missing = append(missing, gone...)
		if err != nil {
			return missing, fmt.Errorf("failed to confirm delivery: %w", err)
		}
	}
	return missing, nil
}

// removeBatch is remove for as many entries as fit into one transaction. One missing entry fails the whole
// transaction, for example if a replaced connection has confirmed it too. Each entry is then tried by itself.
func (qs *queueStore) removeBatch(ctx context.Context, event trail.Entry, mailboxID string, marks []uint64) (missing []uint64, _ error) {
	err := qs.removeAtomically(ctx, event, mailboxID, marks)
	if !sometimes.True(errors.Is(err, table.ErrCondition), "mailbox: a confirmed entry was gone") {
		return nil, err
	}
	if len(marks) == 1 {
		// The entry may only have expired between its post and its confirmation, so that the table hides it. If the
		// clock were then set back, it would reappear and be posted again. So it is deleted without a condition. The
		// counters still include it until a recount, like every expired entry.
		return marks, qs.deps.Table.Transact(ctx, deleteOps(mailboxID, marks[0]))
	}
	for _, mark := range marks {
		gone, err := qs.removeBatch(ctx, event, mailboxID, []uint64{mark})
		missing = append(missing, gone...)
		if err != nil {
			return missing, err
		}
	}
	return missing, nil
}

// removeAtomically deletes entries and lowers the member's counters in one transaction. It fails with
// table.ErrCondition if an entry is missing, or if the mailbox is not the member's any more.
func (qs *queueStore) removeAtomically(ctx context.Context, event trail.Entry, mailboxID string, marks []uint64) error {
	ops := make([]table.Op, 0, len(marks)+1)
	m := &core.Member{Group: event.Group, Key: event.To, MailboxID: mailboxID}
	update := m.WriteOp(nil, m.IfMailboxID())
	update.Add = make(map[string]int64, 3)
	var newestStored int64
	for _, mark := range marks {
		ops = append(ops, deleteExistingOps(mailboxID, mark)...)
		update.Add[counterOf(mark)]--
		if isStoredMark(mark) {
			newestStored = max(newestStored, markSeq(mark))
		}
	}
	if newestStored != 0 && event.What == trail.Confirmed {
		update.Set = table.Attrs{attrConfirmed: table.Number(newestStored)}
	}
	if event.Why == string(core.Stale) { // the message is refused after all; see withdraw.go
		update.Add[attrAccepted] = update.Add[attrStored]
	}
	if err := qs.deps.Table.Transact(ctx, append(ops, update)); err != nil {
		return err
	}
	qs.logRemoved(ctx, event, marks)
	return nil
}

// dropOps returns the operations that delete one stored message and lower the counter. They fail if the message is
// gone, or if one of conds does not hold for the member item.
func (m recipient) dropOps(mark uint64, conds ...table.Cond) []table.Op {
	update := m.WriteOp(nil, append(conds, m.IfMailboxID())...)
	update.Add = map[string]int64{attrStored: -1}
	return append(deleteExistingOps(m.MailboxID, mark), update)
}

// deleteExistingOps is deleteOps on condition that the entry exists.
func deleteExistingOps(mailboxID string, mark uint64) []table.Op {
	ops := deleteOps(mailboxID, mark)
	ops[0].Conds = []table.Cond{table.IfExists()}
	return ops
}

// deleteOps returns the operations that delete an entry: one, or two for a split frame.
func deleteOps(mailboxID string, mark uint64) []table.Op {
	seq := markSeq(mark)
	ops := []table.Op{{Action: table.Delete, Key: entryKey(mailboxID, seq)}}
	if mark&splitMark != 0 {
		ops = append(ops, table.Op{Action: table.Delete, Key: entryKey(mailboxID, seq-1)})
	}
	return ops
}
