package relay

import (
	"context"
	"slices"
	"time"

	"blindpost/shared/table"
)

// GroupItem is the key of an item of the dialect in the partition of a group. The
// item has the generation of the group in [AttrGeneration] and is deleted with it.
func GroupItem(group, name string) table.Key {
	return table.Key{Partition: groupPartition(group), Sort: "x/" + name}
}

// Expired reports whether a group has been without any connection for ttl, and if
// not, when that may be the case; see Absent. root is the member that stands for the group.
// The members decide, whether or not the sweeper has run. A group that is suspended does not
// expire: it would be back without the suspension.
func (r *Relay) Expired(ctx context.Context, root *Member, ttl time.Duration) (bool, time.Time, error) {
	now := r.now()
	if d, ok := r.dialectOfGroup(root.Group).(Lifetimer); ok {
		ttl = d.Lifetime(root, ttl)
	}
	if ttl <= 0 || root.Suspended {
		return false, now.Add(24 * time.Hour), nil
	}
	if root.Conn != "" || now.Before(root.Seen.Add(ttl)) {
		return false, lastConnected(root, now).Add(ttl), nil
	}
	members, err := r.Members(ctx, root.Group, root.Generation)
	if err != nil {
		return false, time.Time{}, err
	}
	var last time.Time
	for _, m := range members {
		if m.Conn != "" {
			return false, now.Add(ttl), nil
		}
		last = slices.MaxFunc([]time.Time{last, m.Seen, m.outlived()}, time.Time.Compare)
	}
	return r.Absent(ctx, last, ttl)
}

// OutliveOp is [Member.CheckOp] on a root, in the transaction that removes another member while the
// root may be away. It notes when that member was connected last: the group has its time from then.
func (r *Relay) OutliveOp(root, removed *Member, conds ...table.Cond) table.Op {
	last := max(root.outlived().UnixMilli(), lastConnected(removed, r.now()).UnixMilli())
	return root.WriteOp(table.Attrs{attrOutlived: table.Number(last)}, append(conds, root.IfLane())...)
}

func (m *Member) outlived() time.Time { return time.UnixMilli(m.attrs[attrOutlived].Num()) }

// lastConnected is when a member was last connected: now, if it may still be.
func lastConnected(m *Member, now time.Time) time.Time {
	if m.Conn != "" {
		return now
	}
	return m.Seen
}

// removalItem begins the names of removal items; see RemoveOps.
const removalItem = "gone/"

// rootItem names the member that stands for the group.
func rootItem(group string) table.Key { return GroupItem(group, "root") }

// RootOp makes the operation that names the member which stands for the group:
// the group lives as long as that member does, and begins now.
func (r *Relay) RootOp(group, generation, key string) table.Op {
	return table.Op{
		Action: table.Put, Key: rootItem(group),
		Set: table.Attrs{
			attrMember: table.String(key), AttrGeneration: table.String(generation),
			attrBegan: table.Number(r.now().UnixMilli()),
		},
	}
}

// Root reads the member that stands for a group, nil if there is none.
func (r *Relay) Root(ctx context.Context, group string) (*Member, error) {
	it, ok, err := r.Find(ctx, rootItem(group), "a group")
	if err != nil || !ok {
		return nil, err
	}
	return r.GetMember(ctx, group, it.Attrs[attrMember].Str())
}
