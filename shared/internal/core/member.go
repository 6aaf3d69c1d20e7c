package core

import (
	"maps"
	"strings"
	"time"

	"blindpost/shared/gateway"
	"blindpost/shared/table"
)

// States of a member's connection.
const (
	connDraining = 1 // the backlog is being posted, so senders only append to the queue
	connOpen     = 2 // senders append their frames to the queue and post them at once
)

// Member is the stored state of one member of a group. Every decision about delivery to it is based
// on this item.
type Member struct {
	Group string
	Key   string

	// Generation changes when the group is deleted and created again. Members of different
	// generations do not know of each other.
	Generation string
	Role       string
	// State belongs to the dialect (Skald: pending or authorised).
	State string
	// Lane is the id under which the member's messages are stored. Each incarnation of the member
	// has its own.
	Lane string

	// Conn is the current connection, "" when offline. Epoch counts the connections that the member has had.
	Conn  gateway.Conn
	Epoch int64
	// Seen is when the member went offline. It is meaningful only while the member is offline.
	Seen time.Time

	// Token and Platform are the push endpoint; an empty token means no push.
	Token    string
	TokenAt  time.Time // when the phone last presented the token; zero if unknown
	Platform int64

	// Removed says that the member was read from a removal item.
	Removed bool
	// Suspended is set on the root of a group that the operator has suspended.
	Suspended bool

	connState int64
	previous  gateway.Conn // see attrPrevious

	attrs table.Attrs
}

// Attr returns an attribute of the dialect.
func (m *Member) Attr(name string) table.Value { return m.attrs[attrDialect+name] }

// Kept returns an attribute that the [Keeper] has stored. The keeper's names must differ from the core's.
func (m *Member) Kept(name string) table.Value { return m.attrs[name] }

// KeptFor is Kept(prefix + id) without the allocation of that name, for the path of every message.
func (m *Member) KeptFor(prefix, id string) table.Value {
	return m.attrs[string(append(append(make([]byte, 0, 128), prefix...), id...))]
}

// EachKept calls visit for each keeper attribute whose name starts with prefix, and strips the prefix.
func (m *Member) EachKept(prefix string, visit func(name string, v table.Value)) {
	eachWith(m.attrs, prefix, visit)
}

// Open reports whether the connection of the member gets frames as they come. Until then
// it is draining: it gets what waits for the member, in order, and new frames wait too.
func (m *Member) Open() bool { return m.connState == connOpen }

// Acknowledges reports whether the member is connected and acknowledges what it receives. The
// attribute holds an epoch, so a join by a release that does not know it turns it off.
func (m *Member) Acknowledges() bool { return m.Conn != "" && m.LastAcknowledged() }

// LastAcknowledged reports whether the member's latest connection, open or not, used acknowledged delivery.
func (m *Member) LastAcknowledged() bool { return m.Epoch > 0 && m.attrs[attrAcks].Num() == m.Epoch }

// AckOverdue is the number of the last frame that the member has failed to acknowledge in time on
// its latest connection, 0 if there is none.
func (m *Member) AckOverdue() int64 { return m.attrs[AttrAckOverdue].Num() }

// WokenUnheard is the number of the last frame for which a push was sent because the member gave no
// sign of life.
func (m *Member) WokenUnheard() int64 { return m.attrs[AttrPushedUnconfirmed].Num() }

// Name returns the member's abbreviated name for logs.
func (m *Member) Name() string { return memberName(m.Group, m.Key) }

func memberName(group, key string) string { return ShortGroup(group) + " " + Short(key) }

// removedLastSeen returns, for the root (owner) of a group, the time that [Members.OutliveOp] has recorded.
func (m *Member) removedLastSeen() time.Time { return time.UnixMilli(m.attrs[attrOutlived].Num()) }

// ConnectedAt is when the current connection of a member was made, on Lambda. It is an earlier time if a
// release that does not write it has handled the join.
func ConnectedAt(m *Member) time.Time { return time.UnixMilli(m.attrs[attrConnAt].Num()) }

// WithKept returns a copy of m for which [Member.Kept] returns v under this name.
func WithKept(m *Member, name string, v table.Value) *Member {
	changed := *m
	changed.attrs = table.Attrs{}
	maps.Copy(changed.attrs, m.attrs)
	changed.attrs[name] = v
	return &changed
}

// lastConnected is now if the member may still be connected.
func (m *Member) lastConnected(now time.Time) time.Time {
	if m.Conn != "" {
		return now
	}
	return m.Seen
}

// GroupPrefix is the prefix of the partitions of all groups. A relay that keeps its
// jobs in memory reads them all at start, see Recovery.
const GroupPrefix = "g/"

const memberSort = "m/"

func groupPartition(group string) string { return GroupPrefix + group }

func memberKey(group, key string) table.Key {
	// Both parts of the key share one allocation.
	both := GroupPrefix + group + memberSort + key
	n := len(GroupPrefix) + len(group)
	return table.Key{Partition: both[:n], Sort: both[n:]}
}

func memberFrom(group string, it table.Item) *Member {
	a := it.Attrs
	m := &Member{
		Group:      group,
		Key:        strings.TrimPrefix(it.Key.Sort, memberSort),
		Generation: a[AttrGeneration].Str(),
		Role:       a[attrRole].Str(),
		State:      a[attrState].Str(),
		Lane:       a[attrLane].Str(),
		Conn:       gateway.Conn(a[attrConn].Str()),
		Epoch:      a[attrEpoch].Num(),
		Token:      a[AttrToken].Str(),
		Platform:   a[attrPlatform].Num(),
		connState:  a[attrConnState].Num(),
		previous:   gateway.Conn(a[attrPrevious].Str()),
		Suspended:  a[attrSuspended].Num() == 1,
		attrs:      a,
	}
	if v, ok := a[attrTokenAt]; ok {
		m.TokenAt = time.UnixMilli(v.Num())
	}
	if v, ok := a[attrSeen]; ok {
		m.Seen = time.UnixMilli(v.Num())
	}
	return m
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

// IfUnchanged holds as long as the member has neither been recreated nor joined
// again since it was read.
func (m *Member) IfUnchanged() []table.Cond {
	return []table.Cond{
		m.IfLane(),
		table.IfEqual(attrEpoch, table.Number(m.Epoch)),
	}
}

// IfAttr holds as long as an attribute of the dialect has this value.
func IfAttr(name string, v table.Value) table.Cond { return table.IfEqual(attrDialect+name, v) }

// IfNoAttr holds as long as the dialect has set no such attribute.
func IfNoAttr(name string) table.Cond { return table.IfNone(attrDialect + name) }

// IfState holds as long as the dialect's state is this one.
func IfState(state string) table.Cond { return table.IfEqual(attrState, table.String(state)) }

// IfLane holds as long as the member is the incarnation that was read.
func (m *Member) IfLane() table.Cond { return table.IfEqual(attrLane, table.String(m.Lane)) }

// IfConn holds as long as the member has the connection, or none, with which it was read.
func (m *Member) IfConn() table.Cond {
	if m.Conn == "" {
		return table.IfNone(attrConn)
	}
	return table.IfEqual(attrConn, table.String(string(m.Conn)))
}

// IfConnState is like IfConn, but also requires that the connection's state (draining or open) is unchanged.
func (m *Member) IfConnState() []table.Cond {
	if m.Conn == "" {
		return []table.Cond{m.IfConn()}
	}
	return []table.Cond{m.IfConn(), table.IfEqual(attrConnState, table.Number(m.connState))}
}

// WriteOp returns an operation that sets attributes of the member item.
func (m *Member) WriteOp(set table.Attrs, conds ...table.Cond) table.Op {
	return table.Op{Action: table.Update, Key: memberKey(m.Group, m.Key), Conds: conds, Set: set}
}

// CheckOp makes an operation that lets its transaction succeed only while conditions hold for
// the incarnation that was read.
func (m *Member) CheckOp(conds ...table.Cond) table.Op {
	return table.Op{Action: table.Check, Key: memberKey(m.Group, m.Key), Conds: append(conds, m.IfLane())}
}

// OpenOp makes the operation that turns the connection of a member open. The keeper adds
// the condition that nothing waits.
func (m *Member) OpenOp(conds ...table.Cond) table.Op {
	return m.WriteOp(table.Attrs{attrConnState: table.Number(connOpen)}, append(conds, m.IfLane(), m.IfConn())...)
}

// DrainOp makes the operation that turns the connection of a member back to draining.
func (m *Member) DrainOp() table.Op {
	return m.WriteOp(table.Attrs{attrConnState: table.Number(connDraining)}, m.IfLane(), m.IfConn())
}

// StillCurrent makes an operation that lets its transaction succeed only while c is
// the current connection of its member.
func StillCurrent(c *Conn) table.Op {
	return table.Op{
		Action: table.Check,
		Key:    memberKey(c.Group, c.Member),
		Conds:  []table.Cond{table.IfEqual(attrConn, table.String(string(c.ID)))},
	}
}

// UpdateOp makes the operation that changes the dialect's part of a member.
func UpdateOp(group, key string, ch MemberChange, conds ...table.Cond) table.Op {
	op := table.Op{Action: table.Update, Key: memberKey(group, key), Conds: conds, Set: table.Attrs{}}
	ch.apply(&op)
	return op
}

// MemberChange is what a dialect may change of a member. Nil fields stay.
type MemberChange struct {
	State    *string
	Token    *string
	TokenAt  time.Time // goes with Token
	Platform *int64
	Attrs    map[string]table.Value // the zero Value removes an attribute
}

func (ch MemberChange) apply(op *table.Op) {
	if ch.State != nil {
		op.Set[attrState] = table.String(*ch.State)
	}
	if ch.Token != nil {
		if *ch.Token == "" {
			op.Remove = append(op.Remove, AttrToken)
		} else {
			op.Set[AttrToken] = table.String(*ch.Token)
			op.Set[attrTokenAt] = table.Number(ch.TokenAt.UnixMilli())
		}
	}
	if ch.Platform != nil {
		op.Set[attrPlatform] = table.Number(*ch.Platform)
	}
	for name, v := range ch.Attrs {
		if v.Kind() == 0 {
			op.Remove = append(op.Remove, attrDialect+name)
		} else {
			op.Set[attrDialect+name] = v
		}
	}
}

// leaveOp returns the operation that takes m offline, if m.Conn is still its connection. It records
// the connection in attrLeft. A retry that finds it there knows that an earlier attempt wrote the
// item and then failed, so the remaining steps may still be undone.
func (m *Member) leaveOp(now time.Time) table.Op {
	return table.Op{
		Action: table.Update,
		Key:    memberKey(m.Group, m.Key),
		Conds:  []table.Cond{table.IfEqual(attrConn, table.String(string(m.Conn)))},
		Set: table.Attrs{
			attrSeen: table.Number(now.UnixMilli()),
			attrLeft: table.String(string(m.Conn)),
		},
		Remove: []string{attrConn, attrConnState},
	}
}
