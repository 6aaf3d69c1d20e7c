package agentknock

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
	"blindpost/shared/table"
)

// This file implements core.Operated, through which an operator inspects and manages a device and
// its clients.

const suspendedText = "service suspended"

// Suspension returns the close code (4004) and the reason for the connections of a suspended device.
func (d *Dialect) Suspension() (gateway.CloseCode, string) {
	return gateway.CloseService, suspendedText
}

// GroupOf returns the group that an item of the table stands for, if it is one of this protocol.
func (d *Dialect) GroupOf(it table.Item) (string, bool) { return core.GroupOf(d, it) }

// DescribesPeers implements core.Operated.
func (d *Dialect) DescribesPeers(k table.Key) bool {
	switch {
	case strings.HasPrefix(k.Partition, devicePartition):
		return strings.HasPrefix(k.Sort, clientSort) || strings.HasPrefix(k.Sort, openSort)
	case strings.HasPrefix(k.Partition, SocketPartition):
		return !strings.HasPrefix(k.Partition, windowKey("").Partition)
	}
	return core.DescribesMembers(k)
}

// Peers are the device and its clients.
func (d *Dialect) Peers(ctx context.Context, group string) ([]core.Peer, error) {
	m, keys, err := d.store.deviceOfGroup(ctx, group)
	if errors.Is(err, core.ErrUnknown) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	entries, err := d.store.listOpen(ctx, keys)
	if err != nil {
		return nil, err
	}
	device := m.Peer()
	for _, e := range entries {
		if n := len(e.kinds(d.deps.Now())); n > 0 {
			device.Stored += n
			device.Bytes += e.bytes
			device.AddAge(timeOf(e.id), false)
		}
	}
	conns, err := d.sockets.byClient(ctx, keys)
	if err != nil {
		return nil, err
	}
	items, err := table.QueryAll(ctx, d.deps.Table, table.Query{Partition: keys.partition(), Prefix: clientSort})
	if err != nil {
		return nil, fmt.Errorf("list the clients of device %s: %w", short(keys.device), err)
	}
	peers := []core.Peer{device}
	for _, it := range items {
		client := clientFrom(strings.TrimPrefix(it.Key.Sort, clientSort), it.Attrs)
		peers = append(peers, core.Peer{ID: client.ID, Role: roleClient, State: client.State, Conns: conns[client.ID]})
		delete(conns, client.ID)
	}
	for _, id := range slices.Sorted(maps.Keys(conns)) { // pairings that have sent nothing yet
		peers = append(peers, core.Peer{ID: id, Role: rolePairing, Conns: conns[id]})
	}
	return peers, nil
}

// Revoke revokes a client, as if its device had done so.
func (d *Dialect) Revoke(ctx context.Context, group, peer string) error {
	_, keys, err := d.store.deviceOfGroup(ctx, group)
	if err != nil {
		return err
	}
	if peer == deviceMember {
		return fmt.Errorf("a device cannot be revoked, only suspended or forgotten: %w", core.ErrCannot)
	}
	release, err := d.store.lockDevice(ctx, keys)
	if err != nil {
		return err
	}
	defer release()
	if ok, err := d.registry.setClientState(ctx, keys, peer, stateRevoked, operatorFrameID, operatorEpoch); err != nil || ok {
		return err
	}
	return core.ErrUnknown
}

// DropWaiting ends the open exchanges of a client, or those of all clients if peer is the device.
// They count as expired.
func (d *Dialect) DropWaiting(ctx context.Context, group, peer string) (int, error) {
	_, keys, err := d.store.deviceOfGroup(ctx, group)
	if err != nil {
		return 0, err
	}
	release, err := d.store.lockDevice(ctx, keys)
	if err != nil {
		return 0, err
	}
	defer release()
	clients := []string{peer}
	if peer == deviceMember {
		entries, err := d.store.listOpen(ctx, keys)
		if err != nil {
			return 0, err
		}
		clients = clients[:0]
		for _, e := range entries {
			if !slices.Contains(clients, e.client) {
				clients = append(clients, e.client)
			}
		}
	} else if client, err := d.store.loadClient(ctx, keys, peer); err != nil || client == nil {
		return 0, errors.Join(err, core.ErrUnknown)
	}
	n := 0
	for _, id := range clients {
		ended, err := d.exchanges.endExchanges(ctx, keys, id)
		n += ended
		if err != nil {
			return n, err
		}
	}
	return n, nil
}

// ForgetGroup deletes a device, as if it had called the delete endpoint.
func (d *Dialect) ForgetGroup(ctx context.Context, group string) error {
	m, _, err := d.store.deviceOfGroup(ctx, group)
	if errors.Is(err, core.ErrUnknown) { // an earlier call was interrupted
		return d.deps.Groups.Clean(ctx, group)
	}
	if err != nil {
		return err
	}
	_, err = d.registry.deleteUnless(ctx, m, core.Erased, func(*core.Member) bool { return false })
	return err
}

// Use returns a device's quota, and how much of it is used.
func (d *Dialect) Use(ctx context.Context, group string) (limit, used core.Quota, _ error) {
	_, keys, err := d.store.deviceOfGroup(ctx, group)
	if err != nil {
		return limit, used, err
	}
	clients, clientsErr := d.store.enrolledClients(ctx, keys)
	conns, connsErr := d.sockets.byClient(ctx, keys)
	entries, entriesErr := d.store.listOpen(ctx, keys)
	used.Members = int64(len(clients))
	used.Stored = totals(entries).Bytes
	for id := range clients {
		used.Connections += int64(len(conns[id]))
	}
	limit, err = d.deps.Quotas.Of(ctx, group, admittedAsItself)
	return limit, used, errors.Join(clientsErr, connsErr, entriesErr, err)
}
