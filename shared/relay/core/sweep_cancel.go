package core

import (
	"context"
	"errors"
	"fmt"

	"blindpost/shared/table"
)

// This file erases the id of a deleted group from duePartition, without waiting for the sweeper to come by.

// CancelSweeps deletes the due items of a group with a root, unless the group exists. They are sorted by time, so it reads
// those of all groups, one page at a time.
//
// A large fleet can have more pages than a function can read before its deadline, and a repeat would get no further. So
// CancelSweeps stops when the deadline of ctx nears, and reports that the search is incomplete. The sweeper deletes each
// remaining item when it is due.
func (g *Groups) CancelSweeps(ctx context.Context, group string) (isComplete bool, _ error) {
	q := table.Query{Partition: duePartition}
	for {
		p, err := g.env.Table.Query(ctx, q)
		if err != nil {
			return false, fmt.Errorf("read the sweeps that are due: %w", err)
		}
		var keys []table.Key
		for _, it := range p.Items {
			if it.Attrs[attrGroup].Str() == group {
				keys = append(keys, it.Key)
			}
		}
		if err := g.deleteDueItems(ctx, group, keys); err != nil {
			return false, fmt.Errorf("cancel the sweeps of %s: %w", ShortGroup(group), err)
		}
		if !p.More {
			return true, nil
		}
		if isDeadlineNear(ctx) {
			g.env.Log.WarnContext(ctx, "the search for the sweeps of an erased id ran out of time; any that remain are deleted when they are due",
				"group", ShortGroup(group))
			return false, nil
		}
		q.After = p.Next
	}
}

// deleteDueItems deletes due items of a group, unless the group exists.
func (g *Groups) deleteDueItems(ctx context.Context, group string, keys []table.Key) error {
	if len(keys) == 0 {
		return nil
	}
	_, exists, err := g.members.findRootItem(ctx, group)
	if err != nil || exists {
		return err
	}
	for _, key := range keys {
		_, failure := g.env.Table.Write(ctx, table.Op{Action: table.Delete, Key: key})
		err = errors.Join(err, failure)
	}
	// The owner may have created the group again meanwhile, and may rely on an item with the same key. A transaction
	// could check that, but an operator's policy need not allow ConditionCheckItem.
	_, exists, failure := g.members.findRootItem(ctx, group)
	if exists {
		_, failure = g.env.Table.Write(ctx, DueOp(g.env.Now(), group))
	}
	return errors.Join(err, failure)
}
