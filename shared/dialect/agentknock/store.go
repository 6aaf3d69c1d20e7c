package agentknock

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"blindpost/internal/util/sometimes"
	"blindpost/shared/relay/core"
	"blindpost/shared/table"
)

// This file reads a device's items, recounts its usage, and deletes its data. step.go writes the changes of exchanges.

// store reads and writes the items of a device: its member, clients, counters, exchanges and
// payloads. It posts nothing.
type store struct {
	deps   *deps
	limits *atomic.Pointer[Limits]
}

// lockDevice locks the device's member, so that its handlers in this process run one at a time.
func (st *store) lockDevice(ctx context.Context, keys deviceKeys) (release func(), err error) {
	return st.deps.Members.Lock(ctx, keys.group(), deviceMember)
}

// loadDevice reads the member of one generation of a device, nil if that was deleted.
func (st *store) loadDevice(ctx context.Context, keys deviceKeys) (*core.Member, error) {
	m, err := st.deps.Members.Get(ctx, keys.group(), deviceMember)
	if err != nil || m == nil || m.Generation != keys.generation {
		return nil, err
	}
	return m, nil
}

// deviceOfGroup reads the device of a group. The error is core.ErrUnknown if there is none.
func (st *store) deviceOfGroup(ctx context.Context, group string) (*core.Member, deviceKeys, error) {
	m, err := st.deps.Members.Get(ctx, group, deviceMember)
	if err == nil && m == nil {
		err = core.ErrUnknown
	}
	if err != nil {
		return nil, deviceKeys{}, err
	}
	return m, deviceKeys{deviceOf(group), m.Generation}, nil
}

// updateDevice updates the device's member, on condition that the device has neither connected again nor been deleted
// since m was read.
func (st *store) updateDevice(ctx context.Context, m *core.Member, ch core.MemberChange) error {
	_, err := st.deps.Table.Write(ctx, core.UpdateOp(m.Group, m.Key, ch, m.IfUnchanged()...))
	return err
}

// loadClient reads a client, nil if there is none.
func (st *store) loadClient(ctx context.Context, keys deviceKeys, id string) (*clientRecord, error) {
	it, ok, err := st.deps.Find(ctx, keys.clientKey(id), "a client")
	if err != nil || !ok {
		return nil, err
	}
	return clientFrom(id, it.Attrs), nil
}

// enrolledClients are the ids of the clients that are active or suspended.
func (st *store) enrolledClients(ctx context.Context, keys deviceKeys) (map[string]bool, error) {
	items, err := table.QueryAll(ctx, st.deps.Table, table.Query{Partition: keys.partition(), Prefix: clientSort})
	if err != nil {
		return nil, fmt.Errorf("count the clients of device %s: %w", short(keys.device), err)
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
func (st *store) loadUsage(ctx context.Context, keys deviceKeys) (usage, error) {
	it, ok, err := st.deps.Find(ctx, keys.key(countersSort), "the counters of a device")
	if err != nil {
		return usage{}, err
	}
	if !ok {
		return usage{}, errNoDevice
	}
	return usageFrom(it.Attrs), nil
}

// loadAttempt reads the pairing attempt with a request id, and the keys of its device. The attempt is nil if there is none.
func (st *store) loadAttempt(ctx context.Context, request string) (deviceKeys, *attempt, error) {
	it, ok, err := st.deps.Find(ctx, attemptKey(request), "a pairing attempt")
	if err != nil || !ok {
		return deviceKeys{}, nil, err
	}
	a := it.Attrs
	return keysFrom(a), &attempt{Address: a[attemptAddress].Str(), Token: a[attemptToken].Raw()}, nil
}

// assumeNotRevoked is the argument of loadExchange for a caller that does not look at the client's state. It sees the
// exchange as live until the revocation has ended it.
const assumeNotRevoked = false

// loadExchange reads an exchange and applies its expiry, nil if there is none. revoked says that its client is revoked.
func (st *store) loadExchange(ctx context.Context, keys deviceKeys, id string, revoked bool) (*exchangeRecord, error) {
	it, ok, err := st.deps.Find(ctx, keys.exchangeKey(id), "an exchange")
	if err != nil || !ok {
		return nil, err
	}
	x := exchangeRecordFrom(id, it.Attrs)
	x.applyExpiry(st.deps.Now(), revoked, st.limits.Load())
	return x, nil
}

// expireIfPayloadMissing ends x if one of its payloads is missing. The table keeps an exchange for longer than its
// payloads. So if the clock jumps ahead and back, a payload may be deleted while its exchange looks live again. Every
// write that renews the payload's expiry would then fail its condition.
func (st *store) expireIfPayloadMissing(ctx context.Context, keys deviceKeys, x *exchangeRecord) error {
	for _, k := range kinds {
		if !x.Live() || !x.has(k) {
			continue
		}
		_, ok, err := st.loadPayload(ctx, keys, x.ID, k)
		if err != nil {
			return err
		}
		if !ok {
			x.Exchange, _ = x.Next(End)
			x.Ended = st.deps.Now()
			x.endedOnRead = true
			x.indexed = false
		}
	}
	return nil
}

// loadPayload reads an undelivered payload; false if there is none.
func (st *store) loadPayload(ctx context.Context, keys deviceKeys, id string, k kind) ([]byte, bool, error) {
	it, ok, err := st.deps.Find(ctx, keys.payloadKey(id, k), "a payload")
	if err != nil || !ok {
		return nil, false, err
	}
	return it.Attrs[payloadBody].Raw(), true, nil
}

// listOpen reads the index entries of a device's live exchanges, oldest first.
func (st *store) listOpen(ctx context.Context, keys deviceKeys) ([]indexEntry, error) {
	items, err := table.QueryAll(ctx, st.deps.Table, table.Query{Partition: keys.partition(), Prefix: openSort})
	if err != nil {
		return nil, fmt.Errorf("list the open exchanges of device %s: %w", short(keys.device), err)
	}
	now := st.deps.Now()
	out := make([]indexEntry, 0, len(items))
	for _, it := range items {
		if e := indexEntryFrom(it); e.live(now) {
			out = append(out, e)
		}
	}
	return out, nil
}

// isDeliverable reports whether an exchange has a message for the device, from a client that is not revoked. It adds
// the client to known.
func (st *store) isDeliverable(ctx context.Context, keys deviceKeys, known revocations, e indexEntry) (bool, error) {
	if !e.waits(st.deps.Now()) {
		return false, nil
	}
	revoked, ok := known[e.client]
	if !ok {
		client, err := st.loadClient(ctx, keys, e.client)
		if err != nil {
			return false, err
		}
		revoked = client.isRevoked()
		known[e.client] = revoked
	}
	return !revoked, nil
}

// hasWaiting reports whether any message waits for a device.
func (st *store) hasWaiting(ctx context.Context, keys deviceKeys) (bool, error) {
	entries, err := st.listOpen(ctx, keys)
	if err != nil {
		return false, err
	}
	known := make(revocations)
	for _, e := range entries {
		deliverable, err := st.isDeliverable(ctx, keys, known, e)
		if err != nil || deliverable {
			return deliverable, err
		}
	}
	return false, nil
}

// recount sets the counters of a device and of one of its clients to the exchanges that are open,
// and reports whether they were already accurate. If another handler changes a counter at the same
// time, it leaves that one alone.
func (st *store) recount(ctx context.Context, keys deviceKeys, client string) (accurate bool, _ error) {
	// The counters are read before the index. If another handler stores a message after that, our total lacks it, but
	// the counters have changed, and so setUsage does not overwrite them with too low a value.
	device, err := st.loadUsage(ctx, keys)
	if err != nil {
		return false, err
	}
	c, err := st.loadClient(ctx, keys, client)
	if err != nil {
		return false, err
	}
	entries, err := st.listOpen(ctx, keys)
	if err != nil {
		return false, err
	}
	accurate, err = st.setUsage(ctx, keys.key(countersSort), device, totals(entries))
	if err != nil || c == nil {
		return accurate, err
	}
	own := slices.DeleteFunc(entries, func(e indexEntry) bool { return e.client != client })
	clientAccurate, err := st.setUsage(ctx, keys.clientKey(client), c.usage, totals(own))
	return accurate && clientAccurate, err
}

// setUsage corrects the counters in the item key from stored to actual, and reports whether they were equal already.
func (st *store) setUsage(ctx context.Context, key table.Key, stored, actual usage) (accurate bool, _ error) {
	if stored.Open == actual.Open && stored.Bytes == actual.Bytes {
		return true, nil
	}
	_, err := st.deps.Table.Write(ctx, table.Op{
		Action: table.Update, Key: key, Conds: stored.ifUnchanged(),
		Set: table.Attrs{attrOpen: table.Number(actual.Open), attrBytes: table.Number(actual.Bytes)},
	})
	// If another handler has raised the counters since, actual may be too low. They stay, and count as not accurate.
	if err != nil && !sometimes.True(errors.Is(err, table.ErrCondition), "agentknock: the usage changed during a recount") {
		return false, fmt.Errorf("write the recounted usage: %w", err)
	}
	return false, nil
}

// purgeStored deletes every item in the partition of a device.
func (st *store) purgeStored(ctx context.Context, keys deviceKeys) error {
	q := table.Query{Partition: keys.partition()}
	for {
		p, err := st.deps.Table.Query(ctx, q)
		if err != nil {
			return fmt.Errorf("list the items of device %s: %w", short(keys.device), err)
		}
		for _, it := range p.Items {
			if _, err := st.deps.Table.Write(ctx, table.Op{Action: table.Delete, Key: it.Key}); err != nil {
				return fmt.Errorf("delete an item of device %s: %w", short(keys.device), err)
			}
		}
		if !p.More {
			return nil
		}
		q.After = p.Next
	}
}

// revocations caches, by client id, whether a client is revoked.
type revocations map[string]bool
