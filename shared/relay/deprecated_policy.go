package relay

import (
	"context"
	"net/netip"
	"time"

	"blindpost/shared/gateway"
	"blindpost/shared/relay/limit"
	"blindpost/shared/relay/quota"
	"blindpost/shared/table"
)

// Forwarders to the packages beside core, for programs written against earlier releases.

// SplitRules splits a comma-separated list of rules.
//
// Deprecated: It is internal to the relay.
func SplitRules(list string) []string { return quota.SplitRules(list) }

// AddressKey names the counter of an address.
//
// Deprecated: It is internal to the relay.
func AddressKey(ip netip.Addr) string { return limit.AddressKey(ip) }

// AddressCounter is the key of the counter of an address.
//
// Deprecated: It is internal to the relay.
func AddressCounter(ip netip.Addr) table.Key { return limit.AddressCounter(ip) }

// KnownCounter is the key of the counter of a peer that has shown a token to a protocol.
//
// Deprecated: It is internal to the relay.
func KnownCounter(dialect, who string) table.Key { return limit.KnownCounter(dialect, who) }

// NoRoom reports whether err says that the table, or a group's share of it, is full.
//
// Deprecated: It is internal to the relay.
func NoRoom(err error) bool { return limit.IsFull(err) }

// Deprecated: Asking is internal to the relay.
func (r *Relay) Asking(ctx context.Context) ([]Asking, error) { return r.p.Admission.Pending(ctx) }

// Deprecated: MayBegin is internal to the relay.
func (r *Relay) MayBegin(ctx context.Context, id string, from netip.Addr) (bool, error) {
	return r.p.Admission.AllowNewGroup(ctx, id, from)
}

// Deprecated: Admit is internal to the relay.
func (r *Relay) Admit(ctx context.Context, id, label string) error {
	return r.p.Admission.Admit(ctx, id, label)
}

// Deprecated: Unadmit is internal to the relay.
func (r *Relay) Unadmit(ctx context.Context, id string) (bool, error) {
	return r.p.Admission.Unadmit(ctx, id)
}

// Deprecated: Label is internal to the relay.
func (r *Relay) Label(ctx context.Context, id string) (string, error) {
	return r.p.Admission.Label(ctx, id)
}

// Deprecated: Compute is internal to the relay.
func (r *Relay) Compute(ctx context.Context, ip netip.Addr, known func() (string, error), work func()) (bool, error) {
	return r.p.Throttle.Do(ctx, ip, known, work)
}

// Deprecated: Wake is internal to the relay.
func (r *Relay) Wake(ctx context.Context, group, key string, seq int64) error {
	return r.p.Waker.Push(ctx, group, key, seq)
}

// Deprecated: WakeInTurn is internal to the relay.
func (r *Relay) WakeInTurn(ctx context.Context, m *Member) error { return r.p.Waker.PushPaced(ctx, m) }

// Deprecated: WakeAgain is internal to the relay.
func (r *Relay) WakeAgain(ctx context.Context, m *Member, seq int64) error {
	return r.p.Waker.PushAfterCrash(ctx, m, seq)
}

// Deprecated: WakeUnheard is internal to the relay.
func (r *Relay) WakeUnheard(ctx context.Context, m *Member, seq int64) error {
	return r.p.Waker.PushForUnconfirmed(ctx, m, seq)
}

// Deprecated: WatchAnswer is internal to the relay.
func (r *Relay) WatchAnswer(ctx context.Context, m *Member, seq int64) {
	r.p.Waker.WatchAnswer(ctx, m, seq)
}

// Deprecated: WokenInSilence is internal to the relay.
func (r *Relay) WokenInSilence(id gateway.Conn) int64 { return r.p.Waker.PushedWhileSilent(id) }

// Deprecated: LookLater is internal to the relay.
func (r *Relay) LookLater(ctx context.Context, c *Conn, at time.Time, waited time.Duration) error {
	return r.p.Waker.ScheduleSignCheck(ctx, c, at, waited)
}

// Deprecated: OverQuota is internal to the relay.
func (r *Relay) OverQuota(group, name string) *QuotaError { return r.p.Quotas.Exceeded(group, name) }

// Deprecated: QuotaOf is internal to the relay.
func (r *Relay) QuotaOf(ctx context.Context, group, admittedID string) (Quota, error) {
	return r.p.Quotas.Of(ctx, group, admittedID)
}

// Deprecated: HoldConnections is internal to the relay.
func (r *Relay) HoldConnections(ctx context.Context, q Quota) (release func(), _ error) {
	return r.p.Quotas.LockConnections(ctx, q)
}

// Deprecated: SentToday is internal to the relay.
func (r *Relay) SentToday(ctx context.Context, group string) (messages, bytes int64, _ error) {
	return r.p.Quotas.SentToday(ctx, group)
}

// Deprecated: MaySend is internal to the relay.
func (r *Relay) MaySend(ctx context.Context, q Quota, size int) error {
	return r.p.Quotas.AllowMessage(ctx, q, size)
}

// Deprecated: Sent is internal to the relay.
func (r *Relay) Sent(ctx context.Context, q Quota, size int) { r.p.Quotas.CountMessage(ctx, q, size) }

// Deprecated: ChangeQuotas is internal to the relay.
func (r *Relay) ChangeQuotas(ctx context.Context, list string) error {
	return r.p.Quotas.Change(ctx, list)
}

// Deprecated: TakeAddress is internal to the relay.
func (r *Relay) TakeAddress(ctx context.Context, ip netip.Addr) (bool, error) {
	return r.p.Counters.TakeAddress(ctx, ip)
}

// Deprecated: CountAt is internal to the relay.
func (r *Relay) CountAt(ctx context.Context, key table.Key, limit int64) (bool, error) {
	return r.p.Counters.Take(ctx, key, limit)
}

// Deprecated: RoomForNew is internal to the relay.
func (r *Relay) RoomForNew(ip netip.Addr) bool { return r.p.Storage.AllowNew(ip) }

// Deprecated: RoomForNewOn is internal to the relay.
func (r *Relay) RoomForNewOn(c *Conn) bool { return r.p.Storage.AllowNewOn(c) }

// Deprecated: Began is internal to the relay.
func (r *Relay) Began(group string, ip netip.Addr) { r.p.Storage.Created(group, ip) }

// Deprecated: BeganOn is internal to the relay.
func (r *Relay) BeganOn(group string, c *Conn) { r.p.Storage.CreatedOn(group, c) }

// Deprecated: RoomFor is internal to the relay.
func (r *Relay) RoomFor(ctx context.Context, group string, c gateway.Conn, size int) error {
	return r.p.Storage.AllowStore(ctx, group, c, size)
}

// Deprecated: Trace is internal to the relay.
func (r *Relay) Trace(ctx context.Context, t Trace) { r.p.Trail.Add(ctx, t) }

// Deprecated: PostTraced is internal to the relay.
func (r *Relay) PostTraced(ctx context.Context, c gateway.Conn, m gateway.Message, t Trace) (gateway.Outcome, error) {
	return r.p.Trail.Post(ctx, c, m, t)
}

// Deprecated: Trail is internal to the relay.
func (r *Relay) Trail(group string) (all []Trace, since time.Time, _ error) {
	return r.p.Trail.Entries(group)
}
