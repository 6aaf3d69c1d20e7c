package core

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"blindpost/internal/util/sometimes"
	"blindpost/shared/gateway"
	"blindpost/shared/table"
)

// Removing a member takes four steps. A removal item says what is left to do after a crash.
//
//  1. RemoveOps, in the protocol's transaction, deletes the member item, and with it the current
//     connection and the push token, and writes the removal item.
//  2. FinishRemovals closes the connection and purges the member's mailbox.
//  3. AnnounceRemovals tells the group.
//  4. A later call of AnnounceRemovals deletes the removal item, once forgetAfter has passed. Until then
//     frames of the member may be in flight, so the others keep their fences against it; see Confirmer.Forget.

// forgetAfter is longer than any handler runs.
const forgetAfter = time.Hour

// Removal is why a member is removed: Code and Reason close its connection, and Rule is the label
// under which its dropped messages are counted.
type Removal struct {
	Code   gateway.CloseCode
	Reason string
	Rule   Purge
}

// Removals are the removals that FinishRemovals has finished.
type Removals struct {
	group string
	items []table.Item
}

// Without returns f without the unannounced removals that have the given rule. A caller that has not locked those
// members uses it to leave their announcement to another handler. A member that has paired again may be connecting
// right now, and this caller's "offline" could follow its "online".
func (f Removals) Without(rule Purge) Removals {
	f.items = slices.DeleteFunc(slices.Clone(f.items), func(it table.Item) bool {
		return !isAnnounced(it) && it.Attrs[attrRule].Str() == string(rule)
	})
	return f
}

// RemoveOps makes the two operations of a transaction that remove m, on condition that its
// connection is the one that was read. conds are further conditions on the member item.
func RemoveOps(m *Member, why Removal, conds ...table.Cond) []table.Op {
	return []table.Op{
		{Action: table.Delete, Key: memberKey(m.Group, m.Key), Conds: append(conds, m.IfConn())},
		RemovalOp(m, why),
	}
}

// RemovalOp is the second of RemoveOps, for a transaction that replaces m by a new incarnation on the
// same condition.
func RemovalOp(m *Member, why Removal) table.Op {
	return table.Op{
		Action: table.Put,
		Key:    removalKey(m.Group, m.MailboxID),
		Set: table.Attrs{
			AttrGeneration: table.String(m.Generation),
			attrMember:     table.String(m.Key),
			attrMailboxID:  table.String(m.MailboxID),
			attrConn:       table.String(string(m.Conn)),
			attrPrevious:   table.String(string(m.previous)),
			attrLeft:       table.String(string(m.leftWith())),
			attrCloseCode:  table.Number(int64(why.Code)),
			attrReason:     table.String(why.Reason),
			attrRule:       table.String(string(why.Rule)),
		},
	}
}

func removalKey(group, mailboxID string) table.Key { return GroupItem(group, "gone/"+mailboxID) }

func isRemoval(k table.Key) bool { return strings.HasPrefix(k.Sort, removalKey("", "").Sort) }

// isAnnounced reports whether a removal has completed its first three steps.
func isAnnounced(removal table.Item) bool { return removal.Attrs[attrAnnounced].Kind() != 0 }

// isUnclosedRemoval reports whether an item is a removal whose connections may still be open. The removal that
// DeleteIdle writes has no close code, because its root was offline.
func isUnclosedRemoval(it table.Item) bool {
	return isRemoval(it.Key) && !isAnnounced(it) && it.Attrs[attrCloseCode].Num() != 0
}

// removedFrom is the member of a removal item, as it was when it was removed.
func removedFrom(group string, it table.Item) *Member {
	m := memberFrom(group, it)
	m.Key = it.Attrs[attrMember].Str()
	m.Removed = true
	return m
}

// FinishRemovals closes the connections of a group's removed members and purges their mailboxes. When it returns nil,
// nothing more reaches them. It returns the removals that are finished, for AnnounceRemovals. If that read them
// itself, it could find one that another handler has just begun, and record it as announced before its connection
// is closed.
func (g *Groups) FinishRemovals(ctx context.Context, group string) (Removals, error) {
	finished := Removals{group: group}
	prefix := removalKey(group, "")
	items, err := table.QueryAll(ctx, g.env.Table, table.Query{Partition: prefix.Partition, Prefix: prefix.Sort})
	if err != nil {
		return finished, fmt.Errorf("read the removals of %s: %w", ShortGroup(group), err)
	}
	errs := make([]error, len(items))
	for i, it := range items { // all connections first: closing them is the most urgent
		if !isAnnounced(it) {
			errs[i] = g.closeRemoved(ctx, group, it)
		}
	}
	for i, it := range items {
		if !isAnnounced(it) {
			rule := Purge(cmp.Or(it.Attrs[attrRule].Str(), string(PurgeRemoved)))
			errs[i] = errors.Join(errs[i], g.purge(ctx, removedFrom(group, it), rule))
		}
		if errs[i] == nil {
			finished.items = append(finished.items, it)
		}
	}
	return finished, errors.Join(errs...)
}

// closeRemoved closes the connections that a removal item names. The previous one is among them because the join that
// replaced it may have died before it could close it.
func (g *Groups) closeRemoved(ctx context.Context, group string, removal table.Item) (failure error) {
	m := removedFrom(group, removal)
	code := gateway.CloseCode(removal.Attrs[attrCloseCode].Num())
	for _, conn := range []gateway.Conn{m.Conn, m.previous} {
		if conn == "" {
			continue
		}
		switch err := g.conns.ForceClose(ctx, conn, code, removal.Attrs[attrReason].Str()); {
		case errors.Is(err, gateway.ErrGone):
			g.runtime.EndLost(ctx, g.protocols.Of(group).name, conn)
		case err != nil:
			failure = fmt.Errorf("close connection %s of removed member %s: %w", conn, m.Name(), err)
		}
	}
	return failure
}

func (g *Groups) purge(ctx context.Context, m *Member, why Purge) error {
	if store := g.protocols.Of(m.Group).MessageStore; store != nil {
		return store.Purge(ctx, m, why)
	}
	return nil
}

// AnnounceRemovals tells the group that members who were connected when they were removed are
// offline. It also ends the removals that were announced more than forgetAfter ago.
func (g *Groups) AnnounceRemovals(ctx context.Context, finished Removals) error {
	group := finished.group
	var old []table.Item
	for _, it := range finished.items {
		if isAnnounced(it) {
			if !g.env.Now().Before(time.UnixMilli(it.Attrs[attrAnnounced].Num()).Add(forgetAfter)) {
				old = append(old, it)
			}
			continue
		}
		m := removedFrom(group, it)
		if m.hasConn() {
			// Nothing is sent if a new incarnation is online already.
			if err := g.presence.announce(ctx, group, m.Key, m); err != nil {
				return err
			}
		}
		_, err := g.env.Table.Write(ctx, table.Op{
			Action: table.Update, Key: it.Key, Conds: []table.Cond{table.IfExists()},
			Set: table.Attrs{attrAnnounced: table.Number(g.env.Now().UnixMilli())},
		})
		// The item is missing if another handler has deleted it meanwhile, for example with its group.
		if err != nil && !sometimes.True(errors.Is(err, table.ErrCondition), "relay: another handler ended the removal") {
			return fmt.Errorf("mark the removal of %s as announced: %w", m.Name(), err)
		}
	}
	return g.endRemovals(ctx, group, old)
}

// completeRemovals does the steps that other handlers have left undone.
func (g *Groups) completeRemovals(ctx context.Context, group string) error {
	finished, err := g.FinishRemovals(ctx, group)
	return errors.Join(err, g.AnnounceRemovals(ctx, finished))
}

// endRemovals is the last step. The items are deleted after the protocol has forgotten their members, so that a
// crash in between repeats that.
func (g *Groups) endRemovals(ctx context.Context, group string, removals []table.Item) error {
	if len(removals) == 0 {
		return nil
	}
	if k := g.protocols.Of(group).Confirmer; k != nil {
		var removed []*Member
		for _, it := range removals {
			removed = append(removed, removedFrom(group, it))
		}
		if err := k.Forget(ctx, group, removed); err != nil {
			return err
		}
	}
	for _, it := range removals {
		if _, err := g.env.Table.Write(ctx, table.Op{Action: table.Delete, Key: it.Key}); err != nil {
			return fmt.Errorf("end the removal of %s: %w", removedFrom(group, it).Name(), err)
		}
	}
	return nil
}
