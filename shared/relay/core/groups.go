package core

import (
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

// Groups removes members, and suspends, expires and deletes groups. This file has expiry and deletion. A group is
// deleted in two steps: deleting its root ends it, and [Groups.Clean] then deletes the remaining items. The sweeper
// finishes the second step after a crash.
type Groups struct {
	env         *Env
	protocols   *Protocols
	jobs        *Jobs
	members     *Members
	conns       *Conns
	runtime     Runtime
	presence    *presence
	uptime      *Uptime
	sweepAtOnce int
}

// GroupItem is the key of a protocol's own item in the partition of a group. The item has the
// generation of the group in [AttrGeneration], and is deleted with it.
func GroupItem(group, name string) table.Key {
	return table.Key{Partition: groupPartition(group), Sort: "x/" + name}
}

// rootItem is the key of the item that names the root of a group.
func rootItem(group string) table.Key { return GroupItem(group, "root") }

// Expired reports whether a group has had no connection for ttl, and if not, the earliest time at
// which it could expire. The answer comes from the member items, whether or not the sweeper has
// run. A suspended group does not expire, because it could then come back without the suspension.
func (g *Groups) Expired(ctx context.Context, root *Member, ttl time.Duration) (bool, time.Time, error) {
	if d := g.protocols.Of(root.Group).Expirer; d != nil {
		ttl = d.Lifetime(root, ttl)
	}
	if ttl <= 0 || root.Suspended {
		return false, g.env.Now().Add(24 * time.Hour), nil // by then the setting may have changed, or the suspension ended
	}
	idle, err := g.IdleFor(ctx, root, ttl)
	return idle.Reached, idle.At, err
}

// Idleness says whether a group has been unused for a given time.
type Idleness struct {
	Reached bool
	// At is the earliest time at which that can be so. It is only a lower bound, because IdleFor reads no more than it must.
	At time.Time
	// LastUse and Members are set if Reached is.
	LastUse time.Time
	Members []*Member
}

// IdleFor finds out whether a group has been unused for d. Time in which the relay itself was down does not count.
func (g *Groups) IdleFor(ctx context.Context, root *Member, d time.Duration) (Idleness, error) {
	now := g.env.Now()
	if root.hasConn() || now.Before(root.Seen.Add(d)) {
		return Idleness{At: root.lastConnected(now).Add(d)}, nil
	}
	members, err := g.members.List(ctx, root.Group, root.Generation)
	if err != nil {
		return Idleness{}, err
	}
	var last time.Time
	if e := g.protocols.Of(root.Group).Expirer; e != nil {
		if last, err = e.LastUse(ctx, root); err != nil {
			return Idleness{}, err
		}
	}
	for _, m := range members {
		if m.hasConn() {
			return Idleness{At: now.Add(d)}, nil
		}
		// The root's item also records when members that have since been removed were last connected.
		last = slices.MaxFunc([]time.Time{last, m.Seen, m.removedLastSeen()}, time.Time.Compare)
	}
	reached, at, err := g.uptime.Absent(ctx, last, d)
	return Idleness{Reached: reached, At: at, LastUse: last, Members: members}, err
}

// DeleteIdle deletes a group without connections. It reports false, and deletes nothing, if the root has connected
// or was recreated since it was read. The root is deleted first. That ends the group, because a group under the
// same name gets a new generation, to which the remaining items do not belong.
func (g *Groups) DeleteIdle(ctx context.Context, root *Member) (bool, error) {
	err := g.env.Table.Transact(ctx, []table.Op{
		{
			Action: table.Delete,
			Key:    memberKey(root.Group, root.Key),
			Conds:  append(root.IfUnchanged(), table.IfNone(attrConn)),
		},
		RemovalOp(root, Removal{Rule: PurgeGroup}), // so that Clean finds the root's mailbox, and purges it
	})
	if sometimes.True(errors.Is(err, table.ErrCondition), "relay: an expired group came back") {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("delete group %s: %w", ShortGroup(root.Group), err)
	}
	g.env.LogDeleted(ctx, root.Group, Expired)
	return true, g.Clean(ctx, root.Group)
}

// Remove deletes a group, even if members are connected. The root is removed last, so that the
// connections of the others are closed. When it returns nil, nothing of this generation is left.
func (g *Groups) Remove(ctx context.Context, group string, why Removal) error {
	root, err := g.members.Root(ctx, group)
	if err != nil {
		return err
	}
	for root != nil { // without a root, an earlier call may have died, and only Clean is left to do
		removed, err := g.removeSome(ctx, root, why)
		if err != nil {
			return fmt.Errorf("remove group %s: %w", ShortGroup(group), err)
		}
		if !removed {
			g.env.LogDeleted(ctx, group, Erased)
			break
		}
	}
	return g.Clean(ctx, group)
}

// removeSome removes the members of a group up to the first that has changed since it was read, and
// reports false if none is left.
func (g *Groups) removeSome(ctx context.Context, root *Member, why Removal) (bool, error) {
	for range g.env.Retry.Attempts(ctx) {
		members, err := g.members.List(ctx, root.Group, root.Generation)
		if err != nil || len(members) == 0 {
			return false, err
		}
		if len(members) > 1 { // the root is removed only when it is the last
			members = slices.DeleteFunc(members, func(m *Member) bool { return m.Key == root.Key })
		}
		removed := false
		for _, m := range members {
			// This comes first, because the removal deletes the token. Its job does nothing if the member stays.
			if err := g.runtime.ForgetTokens(ctx, m); err != nil {
				return false, err
			}
			err := g.env.Table.Transact(ctx, RemoveOps(m, why, m.IfUnchanged()...))
			if sometimes.True(errors.Is(err, table.ErrCondition), "relay: a member changed while its group was removed") {
				break // m has connected or left since the list was read, and its removal must name the right connection
			}
			if err != nil {
				return false, err
			}
			removed = true
		}
		if removed {
			return true, nil
		}
	}
	return false, table.ErrBusy
}

// Clean deletes what is left of a group whose root is gone. It does nothing if the root exists.
func (g *Groups) Clean(ctx context.Context, group string) error {
	it, ok, err := g.members.findRootItem(ctx, group)
	if err != nil || !ok {
		return err
	}
	root, err := g.members.Get(ctx, group, it.Attrs[attrMember].Str())
	if err != nil || root != nil {
		return err
	}
	generation := it.Attrs[AttrGeneration]
	items, err := table.QueryAll(ctx, g.env.Table, table.Query{Partition: groupPartition(group)})
	if err != nil {
		return fmt.Errorf("read group %s: %w", ShortGroup(group), err)
	}
	// Only a removal item still names the connections of a removed member. If it were deleted before they are closed,
	// the peer would stay connected to a group that does not exist.
	if slices.ContainsFunc(items, isUnclosedRemoval) {
		if _, err := g.FinishRemovals(ctx, group); err != nil {
			return err
		}
	}
	for _, it := range items {
		if it.Attrs[AttrGeneration].Str() != generation.Str() || it.Key == rootItem(group) {
			continue
		}
		if err := g.purgeLeftover(ctx, group, it); err != nil {
			return err
		}
		if err := g.deleteOfGeneration(ctx, group, it.Key, generation); err != nil {
			return err
		}
	}
	// The root item goes last: while it exists, an interrupted clean-up is found and continued.
	return g.deleteOfGeneration(ctx, group, rootItem(group), generation)
}

// purgeLeftover deletes what belongs to the member that an item of a deleted group names, if any.
func (g *Groups) purgeLeftover(ctx context.Context, group string, it table.Item) error {
	var m *Member
	switch {
	case isRemoval(it.Key):
		m = removedFrom(group, it)
	case strings.HasPrefix(it.Key.Sort, memberSort):
		m = memberFrom(group, it)
		if m.hasConn() {
			// The group was found idle, and this member joined before the root was deleted.
			if err := g.conns.Close(ctx, m.Conn, gateway.ClosePolicy, "deleted"); err != nil {
				return err
			}
		}
	default:
		return nil
	}
	if err := g.purge(ctx, m, PurgeGroup); err != nil {
		return err
	}
	return g.runtime.ForgetTokens(ctx, m)
}

// deleteOfGeneration deletes an item of a deleted group. A peer may have created the group again since the item was
// read, and written a new item under the same key. The condition on the generation spares that one.
func (g *Groups) deleteOfGeneration(ctx context.Context, group string, k table.Key, generation table.Value) error {
	_, err := g.env.Table.Write(ctx, table.Op{
		Action: table.Delete, Key: k,
		Conds: []table.Cond{table.IfEqual(AttrGeneration, generation)},
	})
	if err != nil && !sometimes.True(errors.Is(err, table.ErrCondition), "relay: another handler cleaned the group") {
		return fmt.Errorf("clean up group %s: %w", ShortGroup(group), err)
	}
	return nil
}
