package relay

import (
	"context"
	"log/slog"
	"net/netip"
	"time"

	"blindpost/internal/util/keylock"
	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
	"blindpost/shared/table"
)

// Forwarders to package core, for programs written against earlier releases. They keep working.

// NewCheck begins a check.
//
// Deprecated: It is internal to the relay.
func NewCheck() *Check { return core.NewCheck() }

// DueOp makes the operation that schedules the sweep of a group.
//
// Deprecated: It is internal to the relay.
func DueOp(at time.Time, group string) table.Op { return core.DueOp(at, group) }

// GroupItem is the key of a protocol's own item in the partition of a group.
//
// Deprecated: It is internal to the relay.
func GroupItem(group, name string) table.Key { return core.GroupItem(group, name) }

// IfAttr holds as long as an attribute of the dialect has this value.
//
// Deprecated: It is internal to the relay.
func IfAttr(name string, v table.Value) table.Cond { return core.IfAttr(name, v) }

// IfNoAttr holds as long as the dialect has set no such attribute.
//
// Deprecated: It is internal to the relay.
func IfNoAttr(name string) table.Cond { return core.IfNoAttr(name) }

// IfState holds as long as the dialect's state is this one.
//
// Deprecated: It is internal to the relay.
func IfState(state string) table.Cond { return core.IfState(state) }

// StillCurrent makes an operation that lets its transaction succeed only while c is the current connection
// of its member.
//
// Deprecated: It is internal to the relay.
func StillCurrent(c *Conn) table.Op { return core.StillCurrent(c) }

// UpdateOp makes the operation that changes the dialect's part of a member.
//
// Deprecated: It is internal to the relay.
func UpdateOp(group, key string, ch MemberChange, conds ...table.Cond) table.Op {
	return core.UpdateOp(group, key, ch, conds...)
}

// GroupOf implements Operated.GroupOf for a protocol whose groups have a root.
//
// Deprecated: It is internal to the relay.
func GroupOf(d Dialect, it table.Item) (string, bool) { return core.GroupOf(d, it) }

// ShortGroup is a group as it may be logged.
//
// Deprecated: It is internal to the relay.
func ShortGroup(group string) string { return core.ShortGroup(group) }

// Short is a key as it may be logged.
//
// Deprecated: It is internal to the relay.
func Short(key string) string { return core.Short(key) }

// Refuse makes the answer that refuses an upgrade.
//
// Deprecated: It is internal to the relay.
func Refuse(status int, code, message string, retryAfter time.Duration) gateway.ConnectResult {
	return core.Refuse(status, code, message, retryAfter)
}

// RemoveOps makes the two operations of a transaction that remove m, on condition that its connection is
// the one that was read.
//
// Deprecated: It is internal to the relay.
func RemoveOps(m *Member, why Removal, conds ...table.Cond) []table.Op {
	return core.RemoveOps(m, why, conds...)
}

// RemovalOp is the second of RemoveOps, for a transaction that replaces m by a new incarnation on the same
// condition.
//
// Deprecated: It is internal to the relay.
func RemovalOp(m *Member, why Removal) table.Op { return core.RemovalOp(m, why) }

// Deprecated: StandBack is internal to the relay.
func (r *Relay) StandBack(ctx context.Context, try int, began time.Time) {
	r.p.Retry.Pause(ctx, try, began)
}

// Deprecated: LogCame is internal to the relay.
func (r *Relay) LogCame(ctx context.Context, group, peer, role string, replaces bool) {
	r.p.LogConnected(ctx, group, peer, role, replaces)
}

// Deprecated: LogGone is internal to the relay.
func (r *Relay) LogGone(ctx context.Context, c *Conn, group, peer, role string) {
	r.p.LogDisconnected(ctx, c, group, peer, role)
}

// Deprecated: LogState is internal to the relay.
func (r *Relay) LogState(ctx context.Context, group, peer, state string) {
	r.p.LogState(ctx, group, peer, state)
}

// Deprecated: DrainFrames is internal to the relay.
func (r *Relay) DrainFrames() int { return r.p.DrainFrames }

// Deprecated: NewLocks is internal to the relay.
func (r *Relay) NewLocks() *keylock.Set { return r.p.NewLocks() }

// Deprecated: Now is internal to the relay.
func (r *Relay) Now() time.Time { return r.p.Now() }

// Deprecated: NewID is internal to the relay.
func (r *Relay) NewID() string { return r.p.NewID() }

// Deprecated: Random is internal to the relay.
func (r *Relay) Random(b []byte) error { return r.p.Random(b) }

// Deprecated: Front is internal to the relay.
func (r *Relay) Front() gateway.Front { return r.p.Front }

// Deprecated: Table is internal to the relay.
func (r *Relay) Table() table.Table { return r.p.Table }

// Deprecated: Find is internal to the relay.
func (r *Relay) Find(ctx context.Context, k table.Key, what string) (table.Item, bool, error) {
	return r.p.Find(ctx, k, what)
}

// Deprecated: ConnRecordTTL is internal to the relay.
func (r *Relay) ConnRecordTTL() time.Duration { return r.p.ConnRecordTTL }

// Deprecated: Distributed is internal to the relay.
func (r *Relay) Distributed() bool { return r.p.Distributed }

// Deprecated: Log is internal to the relay.
func (r *Relay) Log() *slog.Logger { return r.p.Log }

// Deprecated: Observer is internal to the relay.
func (r *Relay) Observer() Observer { return r.p.Observer }

// Deprecated: Operated is internal to the relay.
func (r *Relay) Operated(group string) (Operated, bool) { return r.p.Protocols.Operated(group) }

// Deprecated: OperatedDialects is internal to the relay.
func (r *Relay) OperatedDialects() (all []Operated) { return r.p.Protocols.AllOperated() }

// Deprecated: Later is internal to the relay.
func (r *Relay) Later(ctx context.Context, d Dialect, kind string, body []byte, at time.Time) error {
	return r.p.Jobs.Schedule(ctx, d, kind, body, at)
}

// Deprecated: DrainLater is internal to the relay.
func (r *Relay) DrainLater(ctx context.Context, c *Conn, at time.Time) error {
	return r.p.Jobs.ScheduleDrain(ctx, c, at)
}

// Deprecated: OutliveOp is internal to the relay.
func (r *Relay) OutliveOp(root, removed *Member, conds ...table.Cond) table.Op {
	return r.p.Members.OutliveOp(root, removed, conds...)
}

// Deprecated: RootOp is internal to the relay.
func (r *Relay) RootOp(group, generation, key string) table.Op {
	return r.p.Members.RootOp(group, generation, key)
}

// Deprecated: Root is internal to the relay.
func (r *Relay) Root(ctx context.Context, group string) (*Member, error) {
	return r.p.Members.Root(ctx, group)
}

// Deprecated: Hold is internal to the relay.
func (r *Relay) Hold(ctx context.Context, group, key string) (release func(), err error) {
	return r.p.Members.Lock(ctx, group, key)
}

// Deprecated: GetMember is internal to the relay.
func (r *Relay) GetMember(ctx context.Context, group, key string) (*Member, error) {
	return r.p.Members.Get(ctx, group, key)
}

// Deprecated: Self is internal to the relay.
func (r *Relay) Self(ctx context.Context, c *Conn) (*Member, error) { return r.p.Members.Self(ctx, c) }

// Deprecated: SelfAnd is internal to the relay.
func (r *Relay) SelfAnd(ctx context.Context, c *Conn, key string) (self, other *Member, _ error) {
	return r.p.Members.SelfAnd(ctx, c, key)
}

// Deprecated: MemberAnd is internal to the relay.
func (r *Relay) MemberAnd(ctx context.Context, group, key string, k table.Key) (*Member, table.Item, error) {
	return r.p.Members.GetWith(ctx, group, key, k)
}

// Deprecated: AllMembers is internal to the relay.
func (r *Relay) AllMembers(ctx context.Context, group string) ([]*Member, error) {
	return r.p.Members.ListAll(ctx, group)
}

// Deprecated: Members is internal to the relay.
func (r *Relay) Members(ctx context.Context, group, generation string) ([]*Member, error) {
	return r.p.Members.List(ctx, group, generation)
}

// Deprecated: Online is internal to the relay.
func (r *Relay) Online(m *Member) bool { return r.p.Members.Online(m) }

// Deprecated: CreateOp is internal to the relay.
func (r *Relay) CreateOp(group, key string, n NewMember, conds ...table.Cond) table.Op {
	return r.p.Members.CreateOp(group, key, n, conds...)
}

// Deprecated: AddressOf is internal to the relay.
func (r *Relay) AddressOf(c gateway.Conn) netip.Addr { return r.p.Conns.Address(c) }

// Deprecated: SaveConn is internal to the relay.
func (r *Relay) SaveConn(ctx context.Context, c *Conn, conds ...table.Cond) error {
	return r.p.Conns.Save(ctx, c, conds...)
}

// Deprecated: SaveDrain is internal to the relay.
func (r *Relay) SaveDrain(ctx context.Context, c *Conn) error { return r.p.Conns.SaveDrain(ctx, c) }

// Deprecated: SaveDone is internal to the relay.
func (r *Relay) SaveDone(ctx context.Context, c *Conn) error { return r.p.Conns.SaveDone(ctx, c) }

// Deprecated: ChangeConn is internal to the relay.
func (r *Relay) ChangeConn(ctx context.Context, id gateway.Conn, op table.Op) (*Conn, error) {
	return r.p.Conns.Update(ctx, id, op)
}

// Deprecated: DropKept is internal to the relay.
func (r *Relay) DropKept(ctx context.Context, c *Conn, names []string) error {
	return r.p.Conns.DropKept(ctx, c, names)
}

// Deprecated: Close is internal to the relay.
func (r *Relay) Close(ctx context.Context, id gateway.Conn, code gateway.CloseCode, reason string) error {
	return r.p.Conns.Close(ctx, id, code, reason)
}

// Deprecated: CloseUnknown is internal to the relay.
func (r *Relay) CloseUnknown(ctx context.Context, id gateway.Conn) error {
	return r.p.Conns.CloseUnknown(ctx, id)
}

// Deprecated: HoldConn is internal to the relay.
func (r *Relay) HoldConn(ctx context.Context, id gateway.Conn) (*Conn, func(), error) {
	return r.p.Conns.Lock(ctx, id)
}

// Deprecated: Unopened is internal to the relay.
func (r *Relay) Unopened(err error, id gateway.Conn, began, looked time.Time) error {
	return r.p.Conns.Unopened(err, id, began, looked)
}

// Deprecated: TakeMessage is internal to the relay.
func (r *Relay) TakeMessage(ctx context.Context, c *Conn) (bool, error) {
	return r.p.Conns.TakeMessage(ctx, c)
}

// Deprecated: TakeControl is internal to the relay.
func (r *Relay) TakeControl(ctx context.Context, c *Conn) (bool, error) {
	return r.p.Conns.TakeControl(ctx, c)
}

// Deprecated: TakeMessageOf is internal to the relay.
func (r *Relay) TakeMessageOf(ctx context.Context, c *Conn, limit int64) (bool, error) {
	return r.p.Conns.TakeMessageOf(ctx, c, limit)
}

// Deprecated: CloseReplacedLate is internal to the relay.
func (r *Relay) CloseReplacedLate(ctx context.Context, c *Conn) error {
	return r.p.Conns.CloseReplacedLate(ctx, c)
}

// Deprecated: Reserve is internal to the relay.
func (r *Relay) Reserve(c *Conn) { r.p.Conns.Reserve(c) }

// Deprecated: AwaitOverdue is internal to the relay.
func (r *Relay) AwaitOverdue(ctx context.Context, c *Conn) error {
	return r.p.Conns.AwaitOverdue(ctx, c)
}

// Deprecated: ForgetTokens is internal to the relay.
func (r *Relay) ForgetTokens(ctx context.Context, ms ...*Member) {
	for _, m := range ms {
		if err := r.p.Runtime.ForgetTokens(ctx, m); err != nil {
			r.p.Log.ErrorContext(ctx, "failed to schedule the deletion of a removed member's push endpoint", "error", err)
		}
	}
}

// Deprecated: AnswerDenied is internal to the relay.
func (r *Relay) AnswerDenied(ctx context.Context, id gateway.Conn) error {
	return r.p.Runtime.CloseIfOpen(ctx, "", id)
}

// Deprecated: EndLost is internal to the relay.
func (r *Relay) EndLost(ctx context.Context, id gateway.Conn) { r.p.Runtime.EndLost(ctx, "", id) }

// Deprecated: Join is internal to the relay.
func (r *Relay) Join(ctx context.Context, c *Conn, j Joining) (Joined, error) {
	return r.p.Sessions.Join(ctx, c, j)
}

// Deprecated: Announce is internal to the relay.
func (r *Relay) Announce(ctx context.Context, group, key string) error {
	return r.p.Sessions.Announce(ctx, group, key)
}

// Deprecated: CloseSlowReader is internal to the relay.
func (r *Relay) CloseSlowReader(ctx context.Context, id gateway.Conn, cause error) error {
	return r.p.Sessions.CloseSlowReader(ctx, "", id, cause)
}

// Deprecated: ReportLost is internal to the relay.
func (r *Relay) ReportLost(ctx context.Context, m *Member) { r.p.Sessions.ReportLost(ctx, m) }

// Deprecated: Absent is internal to the relay.
func (r *Relay) Absent(ctx context.Context, last time.Time, ttl time.Duration) (bool, time.Time, error) {
	return r.p.Uptime.Absent(ctx, last, ttl)
}

// Deprecated: Expired is internal to the relay.
func (r *Relay) Expired(ctx context.Context, root *Member, ttl time.Duration) (bool, time.Time, error) {
	return r.p.Groups.Expired(ctx, root, ttl)
}

// Deprecated: ClosePeers is internal to the relay.
func (r *Relay) ClosePeers(ctx context.Context, group, peer string, code gateway.CloseCode, reason string) (int, error) {
	return r.p.Groups.ClosePeers(ctx, group, peer, code, reason)
}

// Deprecated: Suspend is internal to the relay.
func (r *Relay) Suspend(ctx context.Context, group string, on bool) error {
	return r.p.Groups.Suspend(ctx, group, on)
}

// Deprecated: RemoveGroup is internal to the relay.
func (r *Relay) RemoveGroup(ctx context.Context, group string, why Removal) error {
	return r.p.Groups.Remove(ctx, group, why)
}

// Deprecated: FinishRemovals is internal to the relay.
func (r *Relay) FinishRemovals(ctx context.Context, group string) (Removals, error) {
	return r.p.Groups.FinishRemovals(ctx, group)
}

// Deprecated: AnnounceRemovals is internal to the relay.
func (r *Relay) AnnounceRemovals(ctx context.Context, finished Removals) error {
	return r.p.Groups.AnnounceRemovals(ctx, finished)
}

// Deprecated: DeleteGroup is internal to the relay.
func (r *Relay) DeleteGroup(ctx context.Context, root *Member) (bool, error) {
	return r.p.Groups.DeleteIdle(ctx, root)
}

// Deprecated: CleanGroup is internal to the relay.
func (r *Relay) CleanGroup(ctx context.Context, group string) error {
	return r.p.Groups.Clean(ctx, group)
}

// Deprecated: SweepMembers is internal to the relay.
func (r *Relay) SweepMembers(ctx context.Context, group string, ttl time.Duration) (time.Time, error) {
	return r.p.Groups.SweepMembers(ctx, group, ttl)
}
