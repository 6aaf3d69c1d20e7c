package relay

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"blindpost/shared/base/sometimes"
	"blindpost/shared/gateway"
	"blindpost/shared/table"
)

// Removing a member takes four steps, and after a crash between any two the rest
// must still be done. A removal item says what is left to do.
//
//  1. RemoveOps, in the dialect's transaction: the member item is deleted, and with
//     it the current connection and the push token; the removal item is written.
//  2. FinishRemovals closes the connection and purges what is kept for it.
//  3. AnnounceRemovals tells the others.
//  4. AnnounceRemovals deletes the removal item, forgetAfter later. As long as frames
//     of the removed member may be under way, the others remember it (see Forgetter).

// forgetAfter is longer than any handler runs.
const forgetAfter = time.Hour

// Removal is why a member is removed: as its connection hears it, and as what it leaves behind
// is counted.
type Removal struct {
	Code   gateway.CloseCode
	Reason string
	Rule   Purge
}

// Removals are removals that are finished.
type Removals struct {
	group string
	items []table.Item
}

// Without leaves out the removals by a rule that the others are still to be told of. It is for
// a caller that does not hold the members: they may be back meanwhile.
func (f Removals) Without(rule Purge) Removals {
	f.items = slices.DeleteFunc(slices.Clone(f.items), func(it table.Item) bool {
		return !told(it) && it.Attrs[attrRule].Str() == string(rule)
	})
	return f
}

// RemoveOps makes the two operations of a transaction that remove m, on condition
// that it is connected as it was when it was read. The other conditions are on the
// member item too.
func RemoveOps(m *Member, why Removal, conds ...table.Cond) []table.Op {
	return []table.Op{
		{Action: table.Delete, Key: memberKey(m.Group, m.Key), Conds: append(conds, m.IfConn())},
		RemovalOp(m, why),
	}
}

// RemovalOp is the second of RemoveOps, for a transaction that puts a new incarnation in the
// place of m, on the same condition.
func RemovalOp(m *Member, why Removal) table.Op {
	return table.Op{
		Action: table.Put,
		Key:    GroupItem(m.Group, removalItem+m.Lane),
		Set: table.Attrs{
			AttrGeneration: table.String(m.Generation),
			attrMember:     table.String(m.Key),
			attrLane:       table.String(m.Lane),
			attrConn:       table.String(string(m.Conn)),
			attrPrevious:   table.String(string(m.previous)),
			attrLeft:       table.String(m.attrs[attrLeft].Str()),
			attrCloseCode:  table.Number(int64(why.Code)),
			attrReason:     table.String(why.Reason),
			attrRule:       table.String(string(why.Rule)),
		},
	}
}

// FinishRemovals closes the connections of the removed members of a group and purges
// what is kept for them. When it returns nil, nothing more reaches them. AnnounceRemovals
// gets what it has finished: another handler may have begun a removal meanwhile.
func (r *Relay) FinishRemovals(ctx context.Context, group string) (Removals, error) {
	finished := Removals{group: group}
	items, err := r.removals(ctx, group)
	if err != nil {
		return finished, err
	}
	errs := make([]error, len(items))
	// All connections first: the sooner they are closed, the better.
	for i, it := range items {
		m := removedFrom(group, it)
		for _, conn := range []gateway.Conn{m.Conn, m.previous} {
			if conn == "" || told(it) {
				continue
			}
			err := r.ForceClose(ctx, conn, gateway.CloseCode(it.Attrs[attrCloseCode].Num()), it.Attrs[attrReason].Str())
			switch {
			case errors.Is(err, gateway.ErrGone):
				r.EndLost(ctx, conn)
			case err != nil:
				errs[i] = fmt.Errorf("failed to close the connection of a removed member: %w", err)
			}
		}
	}
	for i, it := range items {
		if !told(it) {
			rule := Purge(cmp.Or(it.Attrs[attrRule].Str(), string(PurgeRemoved)))
			errs[i] = errors.Join(errs[i], r.purge(ctx, removedFrom(group, it), rule))
		}
		if errs[i] == nil {
			finished.items = append(finished.items, it)
		}
	}
	return finished, errors.Join(errs...)
}

// purge deletes what is kept for a member.
func (r *Relay) purge(ctx context.Context, m *Member, why Purge) error {
	if k := r.keeper(m.Group); k != nil {
		return k.Purge(ctx, m, why)
	}
	return nil
}

// AnnounceRemovals tells the others that members which were connected when they were
// removed are offline. It comes after FinishRemovals. It also ends the removals that
// are older than forgetAfter.
func (r *Relay) AnnounceRemovals(ctx context.Context, finished Removals) error {
	group := finished.group
	var old []table.Item
	for _, it := range finished.items {
		if told(it) {
			if !r.now().Before(time.UnixMilli(it.Attrs[attrTold].Num()).Add(forgetAfter)) {
				old = append(old, it)
			}
			continue
		}
		if m := removedFrom(group, it); m.Conn != "" {
			// The others are told nothing if a new incarnation is online already.
			if err := r.announceChange(ctx, group, m.Key, m); err != nil {
				return err
			}
		}
		_, err := r.table.Write(ctx, table.Op{
			Action: table.Update, Key: it.Key, Conds: []table.Cond{table.IfExists()},
			Set: table.Attrs{attrTold: table.Number(r.now().UnixMilli())},
		})
		if err != nil && !sometimes.True(errors.Is(err, table.ErrCondition), "relay: another handler ended the removal") {
			return fmt.Errorf("failed to note that a removal was told: %w", err)
		}
	}
	return r.endRemovals(ctx, group, old)
}

func isRemoval(k table.Key) bool { return strings.HasPrefix(k.Sort, GroupItem("", removalItem).Sort) }

// removedFrom is the member that a removal is about, as it was when it was removed.
func removedFrom(group string, it table.Item) *Member {
	m := memberFrom(group, it)
	m.Key, m.Removed = it.Attrs[attrMember].Str(), true
	return m
}

func told(it table.Item) bool { return it.Attrs[attrTold].Kind() != 0 }

// hasToClose reports whether an item is a removal whose connections may still be open.
func hasToClose(it table.Item) bool {
	return isRemoval(it.Key) && !told(it) && it.Attrs[attrCloseCode].Num() != 0
}

// endRemovals ends removals: the others forget the removed members.
func (r *Relay) endRemovals(ctx context.Context, group string, removals []table.Item) error {
	if len(removals) == 0 {
		return nil
	}
	if d, ok := r.dialectOfGroup(group).(Forgetter); ok {
		var removed []*Member
		for _, it := range removals {
			removed = append(removed, removedFrom(group, it))
		}
		if err := d.Forget(ctx, group, removed); err != nil {
			return err
		}
	}
	for _, it := range removals {
		if _, err := r.table.Write(ctx, table.Op{Action: table.Delete, Key: it.Key}); err != nil {
			return fmt.Errorf("failed to end a removal: %w", err)
		}
	}
	return nil
}

func (r *Relay) removals(ctx context.Context, group string) ([]table.Item, error) {
	prefix := GroupItem(group, removalItem)
	items, err := table.QueryAll(ctx, r.table, table.Query{Partition: prefix.Partition, Prefix: prefix.Sort})
	if err != nil {
		return nil, fmt.Errorf("failed to read the removals of a group: %w", err)
	}
	return items, nil
}

// DeleteGroup deletes a group without connections. The root is deleted first, on
// condition that it is as it was read; with it the group is gone, because no handler
// asks for the generation of what remains. It reports false if the root has changed.
func (r *Relay) DeleteGroup(ctx context.Context, root *Member) (bool, error) {
	err := r.table.Transact(ctx, []table.Op{
		{
			Action: table.Delete,
			Key:    memberKey(root.Group, root.Key),
			Conds:  append(root.IfUnchanged(), table.IfNone(attrConn)),
		},
		RemovalOp(root, Removal{Rule: PurgeGroup}), // names what was kept for the root
	})
	if sometimes.True(errors.Is(err, table.ErrCondition), "relay: an expired group came back") {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("failed to delete a group: %w", err)
	}
	return true, r.CleanGroup(ctx, root.Group)
}

// CleanGroup deletes what is left of a group whose root is gone. It leaves a group
// that has its root alone.
func (r *Relay) CleanGroup(ctx context.Context, group string) error {
	it, ok, err := r.Find(ctx, rootItem(group), "a group")
	if err != nil || !ok {
		return err
	}
	root, err := r.GetMember(ctx, group, it.Attrs[attrMember].Str())
	if err != nil || root != nil {
		return err
	}
	gen := it.Attrs[AttrGeneration]
	items, err := table.QueryAll(ctx, r.table, table.Query{Partition: groupPartition(group)})
	if err != nil {
		return fmt.Errorf("failed to read a group: %w", err)
	}
	if slices.ContainsFunc(items, hasToClose) {
		if _, err := r.FinishRemovals(ctx, group); err != nil {
			return err // the removals must stay: they name the connections to close
		}
	}
	for _, it := range items {
		if it.Attrs[AttrGeneration].Str() != gen.Str() || it.Key == rootItem(group) {
			continue
		}
		var m *Member
		switch {
		case strings.HasPrefix(it.Key.Sort, memberSort):
			// It may have been admitted in the last moment of the group.
			if m = memberFrom(group, it); m.Conn != "" {
				if err := r.Close(ctx, m.Conn, gateway.ClosePolicy, "deleted"); err != nil {
					return err
				}
			}
		case isRemoval(it.Key):
			m = removedFrom(group, it)
		}
		if m != nil {
			if err := r.purge(ctx, m, PurgeGroup); err != nil {
				return err
			}
			r.ForgetTokens(ctx, m)
		}
		if err := r.deleteOfGeneration(ctx, it.Key, gen); err != nil {
			return err
		}
	}
	// Last: while this item exists, an interrupted clean-up is found and goes on.
	return r.deleteOfGeneration(ctx, rootItem(group), gen)
}

func (r *Relay) deleteOfGeneration(ctx context.Context, k table.Key, gen table.Value) error {
	_, err := r.table.Write(ctx, table.Op{
		Action: table.Delete, Key: k,
		Conds: []table.Cond{table.IfEqual(AttrGeneration, gen)},
	})
	if err != nil && !sometimes.True(errors.Is(err, table.ErrCondition), "relay: another handler cleaned the group") {
		return fmt.Errorf("failed to delete what is left of a group: %w", err)
	}
	return nil
}
