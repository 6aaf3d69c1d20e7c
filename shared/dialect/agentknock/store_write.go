package agentknock

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"blindpost/shared/internal/core"
	"blindpost/shared/internal/quota"
	"blindpost/shared/internal/trail"
	"blindpost/shared/settings"
	"blindpost/shared/table"
)

// step is one change of an exchange (a request with its response and completion), to be written in one
// transaction together with its payloads, index entry and usage counters.
type step struct {
	deviceKeys
	before, after *record       // before is nil for a new exchange
	client        *clientRecord // nil if it has expired
	fence         *record       // the placeholder record that a new exchange replaces, or nil; see writeFence
	// usageAtBegin are the counters of the device as they were read, if the exchange is new.
	usageAtBegin *usage
	// usageAtRoomCheck holds the device's counters at the time when makeRoom found room for a pairing. The
	// write requires that they are unchanged.
	usageAtRoomCheck *usage
	// pairingChecks holds the conditions that the pairing attempt is still valid, for a step that creates
	// the client.
	pairingChecks []table.Op
	// kind and payload are those of the accepted message; payload is nil if there is none.
	kind    kind
	payload []byte
	// quota is that of the device, if there is a payload.
	quota core.Quota
}

// nextVersion returns a copy of x with Version incremented.
func (x *record) nextVersion() *record {
	after := *x
	after.Sizes = maps.Clone(x.Sizes)
	after.Version++
	return &after
}

// dropSizes drops the sizes of messages that no longer wait.
func (x *record) dropSizes() {
	for _, k := range kinds {
		if x.of(k) != Accepted {
			delete(x.Sizes, k)
		}
	}
}

// growth returns how many open exchanges and stored bytes a step adds to the usage counters. Neither is ever
// negative: only store.recount lowers the counters.
func (s *step) growth() (open, bytes int64) {
	switch {
	case !s.after.Live():
		return 0, 0
	case s.before == nil:
		return 1, s.after.bytes()
	}
	return 0, max(0, s.after.bytes()-s.before.bytes())
}

// commit writes a step in one transaction. table.ErrCondition reports a concurrent change.
func (st *store) commit(ctx context.Context, s *step) error {
	if s.payload != nil {
		if err := st.checkQuota(ctx, s); err != nil {
			return err
		}
	}
	ops := append(make([]table.Op, 0, 5), s.exchangeOp(st.limits.Load()))
	ops = s.appendOpenOp(ops)
	ops = s.appendPayloadOps(ops)
	ops = append(ops, st.counterOps(s)...)
	ops = append(ops, s.pairingChecks...)
	if err := st.deps.Table.Transact(ctx, ops); err != nil {
		return fmt.Errorf("write an exchange of device %s: %w", short(s.device), err)
	}
	st.traceStep(ctx, s)
	st.deps.Quotas.CountMessage(ctx, s.quota, len(s.payload))
	return nil
}

func (s *step) exchangeOp(lim *Limits) table.Op {
	op := table.Op{
		Action: table.Put, Key: s.exchangeKey(s.after.ID), Set: s.after.attrs(), Expires: s.after.keepUntil(lim),
		Conds: []table.Cond{ifNoExchange(s.fence)},
	}
	if s.before != nil {
		op.Conds = []table.Cond{table.IfEqual(exchangeVersion, table.Number(s.before.Version))}
	}
	return op
}

// appendOpenOp updates the exchange's entry in the index of live exchanges, or deletes it if the
// exchange has ended.
func (s *step) appendOpenOp(ops []table.Op) []table.Op {
	switch {
	case s.after.Live():
		return append(ops, table.Op{
			Action: table.Put, Key: s.openKey(s.after.Seq), Set: s.after.openAttrs(), Expires: s.after.Deadline,
		})
	case s.before != nil && s.before.Seq != 0:
		return append(ops, table.Op{Action: table.Delete, Key: s.openKey(s.before.Seq)})
	}
	return ops
}

// appendPayloadOps stores a new payload, extends the expiry of those that still wait, and deletes the
// others.
func (s *step) appendPayloadOps(ops []table.Op) []table.Op {
	for _, k := range kinds {
		keep := s.after.has(k)
		had := s.before != nil && s.before.has(k)
		if !keep && !had {
			continue
		}
		key := s.payloadKey(s.after.ID, k)
		switch {
		case keep && s.payload != nil && k == s.kind:
			ops = append(ops, table.Op{
				Action: table.Put, Key: key, Expires: s.after.Deadline,
				Set: table.Attrs{payloadBody: table.Bytes(s.payload)},
			})
		case keep && !s.before.Deadline.Equal(s.after.Deadline):
			ops = append(ops, table.Op{
				Action: table.Update, Key: key, Expires: s.after.Deadline,
				Conds: []table.Cond{table.IfExists()},
			})
		case !keep:
			ops = append(ops, table.Op{Action: table.Delete, Key: key})
		}
	}
	return ops
}

// has reports whether the payload of a message is stored.
func (x *record) has(k kind) bool {
	_, ok := x.Sizes[k]
	return ok
}

// counterOps change the counters of the device and of the client, on condition that
// they stay within their limits.
func (st *store) counterOps(s *step) []table.Op {
	open, bytes := s.growth()
	if open == 0 && bytes == 0 && s.usageAtBegin == nil {
		return st.extendPendingOps(s)
	}
	lim := st.limits.Load()
	stored := lim.DeviceStoredBytes
	if q := s.quota.Stored; q > 0 && (stored == 0 || q < stored) {
		stored = q
	}
	device := growOp(s.key(countersSort), open, bytes, lim.DeviceOpenExchanges, stored)
	if s.usageAtRoomCheck != nil {
		device.Conds = append(device.Conds, s.usageAtRoomCheck.ifUnchanged()...)
	}
	// A new exchange takes the next sequence number, and counts against the rate limits.
	if u := s.usageAtBegin; u != nil {
		device.Conds = append(device.Conds, table.IfEqual(attrSeq, table.Number(u.Seq)))
		u.addRateUpdate(&device, st.deps.Now(), lim.DeviceExchangesPerMinute)
		device.Set[attrSeq] = table.Number(u.Seq + 1)
		updated := *u
		updated.countExchange(st.deps.Now(), 0)
		if s.isPairing() {
			updated.Pairings.take(s.after.Address, s.after.Network, 0)
		}
		if updated.Pairings != u.Pairings {
			updated.Pairings.put(device.Set)
		}
	}
	c := s.client
	switch {
	case c == nil:
		return []table.Op{device}
	case c.isNew:
		fresh := *c
		fresh.Open = open
		fresh.Bytes = bytes
		fresh.countExchange(st.deps.Now(), 0)
		return []table.Op{device, {
			Action: table.Put, Key: s.clientKey(c.ID), Set: fresh.attrs(), Expires: st.deps.Now().Add(st.pendingTTL()),
			Conds: []table.Cond{table.IfAbsent()},
		}}
	}
	client := growOp(s.clientKey(c.ID), open, bytes, lim.ClientOpenExchanges, lim.ClientStoredBytes)
	client.Conds = append(client.Conds, c.ifState())
	if s.usageAtBegin != nil {
		c.addRateUpdate(&client, st.deps.Now(), lim.ClientExchangesPerMinute)
	}
	if c.State == statePending {
		client.Expires = st.deps.Now().Add(st.pendingTTL())
	}
	return []table.Op{device, client}
}

// ifState returns the condition that a client's state is unchanged since it was read. Every write
// of a client needs it, because the state decides whether the record expires.
func (c *clientRecord) ifState() table.Cond { return table.IfEqual(clientState, table.String(c.State)) }

// extendPendingOps extends the expiry of a pending client along with its exchange's, when no counter changes.
func (st *store) extendPendingOps(s *step) []table.Op {
	c := s.client
	if c == nil || c.isNew || c.State != statePending || !s.before.indexed {
		return nil
	}
	return []table.Op{{
		Action: table.Update, Key: s.clientKey(c.ID), Conds: []table.Cond{c.ifState()},
		Expires: st.deps.Now().Add(st.pendingTTL()),
	}}
}

// isPairing reports whether the exchange is that of an initial pairing.
func (s *step) isPairing() bool { return s.after.Address != "" }

// growOp adds to counters, and lets them grow only within their limits.
func growOp(key table.Key, open, bytes, maxOpen, maxBytes int64) table.Op {
	op := table.Op{
		Action: table.Update, Key: key, Conds: []table.Cond{table.IfExists()},
		Set: table.Attrs{}, Add: map[string]int64{attrChange: 1},
	}
	if open != 0 {
		op.Add[attrOpen] = open
	}
	if bytes != 0 {
		op.Add[attrBytes] = bytes
	}
	if open > 0 && maxOpen > 0 {
		op.Conds = append(op.Conds, table.IfAtMost(attrOpen, maxOpen-open))
	}
	if bytes > 0 && maxBytes > 0 {
		op.Conds = append(op.Conds, table.IfAtMost(attrBytes, maxBytes-bytes))
	}
	return op
}

// addRateUpdate makes op count a new exchange, on condition that the rate window is unchanged since it was read.
func (u usage) addRateUpdate(op *table.Op, now time.Time, limit int64) {
	op.Conds = append(op.Conds,
		table.IfEqual(attrRateCount, table.Number(u.Began.N)),
		table.IfEqual(attrRateStart, table.Number(u.Began.Start.UnixMilli())))
	u.countExchange(now, limit) // u is a copy
	op.Set[attrRateCount] = table.Number(u.Began.N)
	op.Set[attrRateStart] = table.Number(u.Began.Start.UnixMilli())
}

// trace returns the delivery log entry for a message. It keeps the end of the id, because a ULID
// begins with a timestamp.
func (keys deviceKeys) trace(s scope, what, why string, size int) trail.Entry {
	t := trail.Entry{
		Group: keys.group(), From: s.Client, To: deviceMember, What: what, Why: why,
		ID: s.Request[max(len(s.Request)-6, 0):], Bytes: size,
	}
	for _, k := range kinds {
		if k == s.Kind {
			t.Kind = string(k) // use the constant, so that the entry does not keep the frame in memory
		}
	}
	if s.Kind == response {
		t.From, t.To = t.To, t.From
	}
	return t
}

// traceStep adds the messages that a step has ended or accepted to the delivery log.
func (st *store) traceStep(ctx context.Context, s *step) {
	for _, k := range kinds {
		if s.before != nil && s.before.has(k) && !s.after.has(k) {
			what, why := s.removalReason(k)
			st.deps.Trail.Add(ctx, s.trace(s.after.scope(k), what, why, int(s.before.Sizes[k])))
		}
	}
	if s.payload != nil {
		st.deps.Trail.Add(ctx, s.trace(s.after.scope(s.kind), trail.Accepted, "", len(s.payload)))
	}
}

// removalReason says, for the delivery log, why a step has removed the message of kind k.
func (s *step) removalReason(k kind) (what, why string) {
	switch {
	case s.after.of(k) == Delivered:
		return trail.Confirmed, ""
	case s.before.stale && s.before.indexed: // it ended before its deadline, because the client was revoked
		return trail.Dropped, string(core.PurgeRemoved)
	case s.before.stale:
		return trail.Expired, ""
	case s.after.Live():
		return trail.Dropped, "completed"
	case s.isPairing():
		return trail.Dropped, "pairing_ended"
	}
	return trail.Dropped, string(core.PurgeOperator)
}

// pendingTTL is how long a client that was never accepted is kept after the last activity
// of its exchange: longer than the exchange is.
func (st *store) pendingTTL() time.Duration {
	lim := st.limits.Load()
	return 4*lim.ExchangeTTL + lim.RecoveryTTL + maxAge
}

// Any client that knows the address of a device can begin a pairing, and must not use up the quota
// of the device. So a pairing counts neither as a member nor as a connection, its messages do not
// count against the daily quota, and it may store data only while the device uses less than half of
// its stored bytes.

// checkClientQuota returns a *quota.Error if a device may enrol no further client.
func (st *store) checkClientQuota(ctx context.Context, keys deviceKeys) error {
	q, err := st.deps.Quotas.Of(ctx, keys.group(), "")
	if err != nil || q.Members == 0 {
		return err
	}
	clients, err := st.enrolledClients(ctx, keys)
	if err == nil && int64(len(clients)) >= q.Members {
		return st.deps.Quotas.Exceeded(q.Group, settings.QuotaMembers)
	}
	return err
}

// quotaFault is the error frame for a refusal by a quota.
func quotaFault(over *quota.Error) *fault {
	if over.After > 0 {
		return &fault{codeRateLimited, over.Error(), over.After}
	}
	return &fault{codeCapacityExceeded, over.Error(), capacityRetry}
}

// errStoredQuota is errFull for the quota on stored bytes.
var errStoredQuota = fmt.Errorf("by a quota: %w", errFull)

// checkQuota checks a step that accepts a message, and sets its quota. The daily quota refuses only
// requests, so that an exchange that has begun can end.
func (st *store) checkQuota(ctx context.Context, s *step) (err error) {
	if s.quota, err = st.deps.Quotas.Of(ctx, s.group(), ""); err != nil {
		return err
	}
	if s.isPairing() {
		s.quota.Messages = 0
		s.quota.Bytes = 0
		if s.kind != response {
			s.quota.Stored -= s.quota.Stored / 2
		}
	}
	if s.kind == request {
		err := st.deps.Quotas.AllowMessage(ctx, s.quota, len(s.payload))
		if over, ok := errors.AsType[*quota.Error](err); ok {
			return quotaFault(over)
		}
		if err != nil {
			return err
		}
	}
	if s.quota.Stored == 0 {
		return nil
	}
	u, err := st.loadUsage(ctx, s.deviceKeys)
	if _, bytes := s.growth(); err == nil && exceeds(u.Bytes, bytes, s.quota.Stored) {
		return errStoredQuota
	}
	return err
}
