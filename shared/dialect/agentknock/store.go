package agentknock

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"blindpost/shared/base/sometimes"
	"blindpost/shared/internal/core"
	"blindpost/shared/table"
)

// store reads and writes the items of a device: its member, clients, counters, exchanges and
// payloads. It posts nothing.
type store struct {
	core   *deps
	limits *atomic.Pointer[Limits]
}

// lockDevice locks the device's member, so that its handlers in this process run one at a time.
func (st *store) lockDevice(ctx context.Context, h deviceKeys) (release func(), err error) {
	return st.core.Members.Lock(ctx, h.group(), deviceMember)
}

// loadDevice reads the member of one generation of a device, nil if that was deleted.
func (st *store) loadDevice(ctx context.Context, h deviceKeys) (*core.Member, error) {
	m, err := st.core.Members.Get(ctx, h.group(), deviceMember)
	if err != nil || m == nil || m.Generation != h.generation {
		return nil, err
	}
	return m, nil
}

// deviceOfGroup reads the device of a group. The error is core.ErrUnknown if there is none.
func (st *store) deviceOfGroup(ctx context.Context, group string) (*core.Member, deviceKeys, error) {
	m, err := st.core.Members.Get(ctx, group, deviceMember)
	if err == nil && m == nil {
		err = core.ErrUnknown
	}
	if err != nil {
		return nil, deviceKeys{}, err
	}
	return m, deviceKeys{deviceOf(group), m.Generation}, nil
}

// updateDevice updates the device's member, on condition that it is unchanged since it was read.
func (st *store) updateDevice(ctx context.Context, m *core.Member, ch core.MemberChange) error {
	_, err := st.core.Table.Write(ctx, core.UpdateOp(m.Group, m.Key, ch, m.IfUnchanged()...))
	return err
}

// loadClient reads a client, nil if there is none.
func (st *store) loadClient(ctx context.Context, h deviceKeys, id string) (*clientRecord, error) {
	it, ok, err := st.core.Find(ctx, h.clientKey(id), "a client")
	if err != nil || !ok {
		return nil, err
	}
	return clientFrom(id, it.Attrs), nil
}

// enrolledClients are the ids of the clients that are active or suspended.
func (st *store) enrolledClients(ctx context.Context, h deviceKeys) (map[string]bool, error) {
	items, err := table.QueryAll(ctx, st.core.Table, table.Query{Partition: h.partition(), Prefix: clientSort})
	if err != nil {
		return nil, fmt.Errorf("count the clients of device %s: %w", short(h.device), err)
	}
	ids := map[string]bool{}
	for _, it := range items {
		if state := it.Attrs[clientState].Str(); state == stateActive || state == stateSuspended {
			ids[strings.TrimPrefix(it.Key.Sort, clientSort)] = true
		}
	}
	return ids, nil
}

// loadUsage reads the counters of a device. They exist as long as the device.
func (st *store) loadUsage(ctx context.Context, h deviceKeys) (usage, error) {
	it, ok, err := st.core.Find(ctx, h.key(countersSort), "the counters of a device")
	if err != nil {
		return usage{}, err
	}
	if !ok {
		return usage{}, errNoDevice
	}
	return usageFrom(it.Attrs), nil
}

func (st *store) loadAttempt(ctx context.Context, request string) (deviceKeys, *attempt, error) {
	it, ok, err := st.core.Find(ctx, attemptKey(request), "a pairing attempt")
	if err != nil || !ok {
		return deviceKeys{}, nil, err
	}
	a := it.Attrs
	return keysFrom(a), &attempt{Address: a[attemptAddress].Str(), Token: a[attemptToken].Raw()}, nil
}

// loadExchange reads an exchange as it is now, nil if there is none.
func (st *store) loadExchange(ctx context.Context, h deviceKeys, id string, revoked bool) (*record, error) {
	it, ok, err := st.core.Find(ctx, h.exchangeKey(id), "an exchange")
	if err != nil || !ok {
		return nil, err
	}
	x := recordFrom(id, it.Attrs)
	x.age(st.core.Now(), revoked, st.limits.Load())
	return x, nil
}

// expireIfPayloadMissing marks x as expired if one of its payloads is missing. That happens when the
// clock jumps ahead and back: the table keeps an exchange for longer than its payloads.
func (st *store) expireIfPayloadMissing(ctx context.Context, h deviceKeys, x *record) error {
	for _, k := range kinds {
		if !x.Live() || !x.has(k) {
			continue
		}
		_, ok, err := st.loadPayload(ctx, h, x.ID, k)
		if err != nil {
			return err
		}
		if !ok {
			x.Exchange, _ = x.Next(End)
			x.Ended, x.stale, x.counted = st.core.Now(), true, false
		}
	}
	return nil
}

// loadPayload reads an undelivered payload; false if there is none.
func (st *store) loadPayload(ctx context.Context, h deviceKeys, id string, k kind) ([]byte, bool, error) {
	it, ok, err := st.core.Find(ctx, h.payloadKey(id, k), "a payload")
	if err != nil || !ok {
		return nil, false, err
	}
	return it.Attrs[payloadBody].Raw(), true, nil
}

// listOpen reads all exchanges of a device that are live, oldest first.
func (st *store) listOpen(ctx context.Context, h deviceKeys) ([]entry, error) {
	items, err := table.QueryAll(ctx, st.core.Table, table.Query{Partition: h.partition(), Prefix: openSort})
	if err != nil {
		return nil, fmt.Errorf("list the open exchanges of device %s: %w", short(h.device), err)
	}
	now := st.core.Now()
	out := make([]entry, 0, len(items))
	for _, it := range items {
		if e := entryFrom(it); e.live(now) {
			out = append(out, e)
		}
	}
	return out, nil
}

// shouldSkip reports whether an exchange has no message to post, or its client was revoked.
func (st *store) shouldSkip(ctx context.Context, h deviceKeys, known revocations, e entry) (bool, error) {
	if !e.waits(st.core.Now()) {
		return true, nil
	}
	revoked, ok := known[e.client]
	if !ok {
		client, err := st.loadClient(ctx, h, e.client)
		if err != nil {
			return false, err
		}
		revoked = client != nil && client.State == stateRevoked
		known[e.client] = revoked
	}
	return revoked, nil
}

func (st *store) hasPending(ctx context.Context, h deviceKeys) (bool, error) {
	entries, err := st.listOpen(ctx, h)
	if err != nil {
		return false, err
	}
	known := make(revocations)
	for _, e := range entries {
		skip, err := st.shouldSkip(ctx, h, known, e)
		if err != nil || !skip {
			return !skip, err
		}
	}
	return false, nil
}

// recount sets the counters of a device and of one of its clients to the exchanges that are open,
// and reports whether they were right already. If another handler changes a counter at the same
// time, it leaves that one alone.
func (st *store) recount(ctx context.Context, h deviceKeys, client string) (right bool, _ error) {
	// Read before the entries: a change after that makes the condition fail.
	device, err := st.loadUsage(ctx, h)
	if err != nil {
		return false, err
	}
	c, err := st.loadClient(ctx, h, client)
	if err != nil {
		return false, err
	}
	entries, err := st.listOpen(ctx, h)
	if err != nil {
		return false, err
	}
	if right, err = st.setUsage(ctx, h.key(countersSort), device, totals(entries)); err != nil || c == nil {
		return right, err
	}
	own := slices.DeleteFunc(entries, func(e entry) bool { return e.client != client })
	also, err := st.setUsage(ctx, h.clientKey(client), c.usage, totals(own))
	return right && also, err
}

func (st *store) setUsage(ctx context.Context, key table.Key, was, is usage) (right bool, _ error) {
	if was.Open == is.Open && was.Bytes == is.Bytes {
		return true, nil
	}
	_, err := st.core.Table.Write(ctx, table.Op{
		Action: table.Update, Key: key, Conds: was.unchanged(),
		Set: table.Attrs{attrOpen: table.Number(is.Open), attrBytes: table.Number(is.Bytes)},
	})
	if err != nil && !sometimes.True(errors.Is(err, table.ErrCondition), "agentknock: the usage changed during a recount") {
		return false, fmt.Errorf("write the recounted usage: %w", err)
	}
	return false, nil
}

func (st *store) purgeStored(ctx context.Context, h deviceKeys) error {
	q := table.Query{Partition: h.partition()}
	for {
		p, err := st.core.Table.Query(ctx, q)
		if err != nil {
			return fmt.Errorf("list the items of device %s: %w", short(h.device), err)
		}
		for _, it := range p.Items {
			if _, err := st.core.Table.Write(ctx, table.Op{Action: table.Delete, Key: it.Key}); err != nil {
				return fmt.Errorf("delete an item of device %s: %w", short(h.device), err)
			}
		}
		if !p.More {
			return nil
		}
		q.After = p.Next
	}
}

// revocations says of clients that were read whether they are revoked.
type revocations map[string]bool

// totals counts exchanges.
func totals(entries []entry) (u usage) {
	for _, e := range entries {
		u.Open, u.Bytes = u.Open+1, u.Bytes+e.bytes
	}
	return u
}
