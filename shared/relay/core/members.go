package core

import (
	"context"
	"fmt"
	"slices"
	"time"

	"blindpost/internal/util/keylock"
	"blindpost/internal/util/memo"
	"blindpost/shared/table"
)

// Members reads, creates and locks member items.
type Members struct {
	env             *Env
	locks           *keylock.Set
	mailboxIDSuffix func(group string) string // may be nil
	roots           memo.Map[cachedRoot]      // by group
}

// Lock keeps the other handlers of this process from working for a member until unlock is called.
// The core locks the member of a connection during its Frame, Confirmed and Disconnect; a protocol
// locks it during authentication, before it joins. A handler locks one member at a time.
func (ms *Members) Lock(ctx context.Context, group, key string) (unlock func(), err error) {
	held, err := ms.locks.Lock(ctx, group, key)
	if err != nil {
		return nil, fmt.Errorf("lock member %s: %w", memberName(group, key), err)
	}
	return held.Unlock, nil
}

// Get reads a member; nil if there is none.
func (ms *Members) Get(ctx context.Context, group, key string) (*Member, error) {
	it, found, err := ms.env.Find(ctx, memberKey(group, key), "its item")
	if err != nil {
		return nil, fmt.Errorf("member %s: %w", memberName(group, key), err)
	}
	if !found {
		return nil, nil
	}
	return memberFrom(group, it), nil
}

// GetWith is like Get, but also reads item k in parallel. That is the zero Item if it does not exist.
func (ms *Members) GetWith(ctx context.Context, group, key string, k table.Key) (*Member, table.Item, error) {
	items, err := table.GetMany(ctx, ms.env.Table, memberKey(group, key), k)
	if err != nil {
		return nil, table.Item{}, fmt.Errorf("read member %s: %w", memberName(group, key), err)
	}
	if items[0].Attrs == nil {
		return nil, items[1], nil
	}
	return memberFrom(group, items[0]), items[1], nil
}

// Self reads the member of a connection; nil if that incarnation was deleted.
func (ms *Members) Self(ctx context.Context, c *Conn) (*Member, error) {
	m, err := ms.Get(ctx, c.Group, c.Member)
	if err != nil || m == nil || m.MailboxID != c.mailboxID {
		return nil, err
	}
	return m, nil
}

// SelfAnd is like Self, but also reads another member of the group in parallel. Either result may be nil.
func (ms *Members) SelfAnd(ctx context.Context, c *Conn, key string) (self, other *Member, err error) {
	var items []table.Item
	if p := c.prefetched; p != nil && p.to == key {
		// The items were read ahead, in lambda_cache.go. They serve once, because a caller that asks again has had a
		// conflict and needs newer ones.
		items = p.items
		c.prefetched = nil
	} else if items, err = table.GetMany(ctx, ms.env.Table, memberKey(c.Group, c.Member), memberKey(c.Group, key)); err != nil {
		return nil, nil, fmt.Errorf("read member %s and its recipient: %w", memberName(c.Group, c.Member), err)
	}
	if items[0].Attrs != nil && items[0].Attrs[attrMailboxID].Str() == c.mailboxID {
		self = memberFrom(c.Group, items[0])
	}
	if items[1].Attrs != nil {
		other = memberFrom(c.Group, items[1])
	}
	return self, other, nil
}

// ListAll reads the members of a group, of all generations, in the order of their keys.
func (ms *Members) ListAll(ctx context.Context, group string) ([]*Member, error) {
	items, err := table.QueryAll(ctx, ms.env.Table, table.Query{Partition: groupPartition(group), Prefix: memberSort})
	if err != nil {
		return nil, fmt.Errorf("list members of %s: %w", ShortGroup(group), err)
	}
	return membersFrom(group, items), nil
}

func membersFrom(group string, items []table.Item) []*Member {
	out := make([]*Member, 0, len(items))
	for _, it := range items {
		out = append(out, memberFrom(group, it))
	}
	return out
}

// memberWithKey returns the member of a list that has a key; nil if there is none.
func memberWithKey(members []*Member, key string) *Member {
	if i := slices.IndexFunc(members, func(m *Member) bool { return m.Key == key }); i >= 0 {
		return members[i]
	}
	return nil
}

// List is ListAll for one generation.
func (ms *Members) List(ctx context.Context, group, generation string) ([]*Member, error) {
	all, err := ms.ListAll(ctx, group)
	return slices.DeleteFunc(all, func(m *Member) bool { return m.Generation != generation }), err
}

// Root reads the root of a group; nil if there is none.
func (ms *Members) Root(ctx context.Context, group string) (*Member, error) {
	it, ok, err := ms.findRootItem(ctx, group)
	if err != nil || !ok {
		return nil, err
	}
	return ms.Get(ctx, group, it.Attrs[attrMember].Str())
}

func (ms *Members) findRootItem(ctx context.Context, group string) (table.Item, bool, error) {
	it, found, err := ms.env.Find(ctx, rootItem(group), "its root item")
	if err != nil {
		err = fmt.Errorf("group %s: %w", ShortGroup(group), err)
	}
	return it, found, err
}

// These are the thresholds of Established.
const (
	establishedAge   = 24 * time.Hour
	establishedEpoch = 2
)

// Established reports whether a group is a day old and its root has connected twice. Such groups
// are preferred when storage or sockets run short, because an attacker cannot make them quickly.
func (ms *Members) Established(ctx context.Context, group string) (bool, error) {
	it, ok, err := ms.findRootItem(ctx, group)
	if err != nil || !ok {
		return false, err
	}
	// A root item without that time is from an older release, and counts as old enough.
	if at, ok := it.Attrs[attrBegan]; ok && ms.env.Now().Before(time.UnixMilli(at.Num()).Add(establishedAge)) {
		return false, nil
	}
	root, err := ms.Get(ctx, group, it.Attrs[attrMember].Str())
	return err == nil && root != nil && root.Epoch >= establishedEpoch, err
}

// Online reports whether a member has a connection, as far as this process knows. Our own front knows which connections
// have ended. On Lambda only the member item counts.
func (ms *Members) Online(m *Member) bool {
	return m != nil && m.hasConn() && !ms.env.Front.Gone(m.Conn)
}

// NewMember describes a member that is to be created.
type NewMember struct {
	Generation string
	Role       string
	State      string
	Token      string
	TokenAt    time.Time // goes with Token
	Platform   int64
	// Attrs are attributes of the dialect.
	Attrs map[string]table.Value
}

// CreateOp makes the operation that creates an offline member with a new, empty mailbox. It replaces an
// earlier incarnation, unless conds forbid that.
func (ms *Members) CreateOp(group, key string, n NewMember, conds ...table.Cond) table.Op {
	mailboxID := ms.env.NewID()
	if ms.mailboxIDSuffix != nil {
		mailboxID += ms.mailboxIDSuffix(group)
	}
	set := table.Attrs{
		AttrGeneration: table.String(n.Generation),
		attrRole:       table.String(n.Role),
		attrMailboxID:  table.String(mailboxID),
		attrEpoch:      table.Number(0),
		attrSeen:       table.Number(ms.env.Now().UnixMilli()),
	}
	if n.State != "" {
		set[attrState] = table.String(n.State)
	}
	if n.Token != "" {
		set[AttrToken] = table.String(n.Token)
		set[attrTokenAt] = table.Number(n.TokenAt.UnixMilli())
	}
	if n.Platform != 0 {
		set[attrPlatform] = table.Number(n.Platform)
	}
	for name, v := range n.Attrs {
		set[attrDialect+name] = v
	}
	return table.Op{Action: table.Put, Key: memberKey(group, key), Conds: conds, Set: set}
}

// RootOp makes the operation that names the root of a group that begins now.
func (ms *Members) RootOp(group, generation, key string) table.Op {
	return table.Op{
		Action: table.Put, Key: rootItem(group),
		Set: table.Attrs{
			attrMember: table.String(key), AttrGeneration: table.String(generation),
			attrBegan: table.Number(ms.env.Now().UnixMilli()),
		},
	}
}

// OutliveOp is [Member.CheckOp] on a root, for the transaction that removes another member while the root may be
// offline. It records when that member was last connected. A group expires some time after any member was last
// connected, so removing its only active member could otherwise make it expire at once.
func (ms *Members) OutliveOp(root, removed *Member, conds ...table.Cond) table.Op {
	last := max(root.removedLastSeen().UnixMilli(), removed.lastConnected(ms.env.Now()).UnixMilli())
	return root.WriteOp(table.Attrs{attrRemovedSeen: table.Number(last)}, append(conds, root.IfMailboxID())...)
}
