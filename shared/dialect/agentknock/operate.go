package agentknock

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"blindpost/shared/gateway"
	"blindpost/shared/relay"
	"blindpost/shared/table"
)

// What an operator can see of a device and its clients, and do to them.

var _ relay.Operated = (*Dialect)(nil)

const suspendedText = "service suspended"

// Suspension is 4004.
func (d *Dialect) Suspension() (gateway.CloseCode, string) {
	return gateway.CloseService, suspendedText
}

// operated reads the device of a group.
func (d *Dialect) operated(ctx context.Context, group string) (*relay.Member, deviceKeys, error) {
	m, err := d.core.GetMember(ctx, group, deviceMember)
	if err == nil && m == nil {
		err = relay.ErrUnknown
	}
	if err != nil {
		return nil, deviceKeys{}, err
	}
	return m, deviceKeys{deviceOf(group), m.Generation}, nil
}

// GroupOf implements relay.Operated.
func (d *Dialect) GroupOf(it table.Item) (string, bool) { return relay.GroupOf(d, it) }

// Peers are the device and its clients.
func (d *Dialect) Peers(ctx context.Context, group string) ([]relay.Peer, error) {
	m, h, err := d.operated(ctx, group)
	if errors.Is(err, relay.ErrUnknown) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	entries, err := d.entries(ctx, h)
	if err != nil {
		return nil, err
	}
	device := m.Peer()
	for _, e := range entries {
		if n := len(e.kinds(d.core.Now())); n > 0 {
			device.Stored, device.Bytes = device.Stored+n, device.Bytes+e.bytes
			if at := timeOf(e.id); device.Oldest.IsZero() || at.Before(device.Oldest) {
				device.Oldest = at
			}
		}
	}
	conns, err := d.connsOfClients(ctx, h)
	if err != nil {
		return nil, err
	}
	items, err := table.QueryAll(ctx, d.core.Table(), table.Query{Partition: h.partition(), Prefix: clientSort})
	if err != nil {
		return nil, fmt.Errorf("failed to read the clients of a device: %w", err)
	}
	peers := []relay.Peer{device}
	for _, it := range items {
		client := clientFrom(strings.TrimPrefix(it.Key.Sort, clientSort), it.Attrs)
		peers = append(peers, relay.Peer{ID: client.ID, Role: roleClient, State: client.State, Conns: conns[client.ID]})
		delete(conns, client.ID)
	}
	var pairing []string
	for id := range conns {
		pairing = append(pairing, id)
	}
	slices.Sort(pairing)
	for _, id := range pairing { // that have sent nothing yet
		peers = append(peers, relay.Peer{ID: id, Role: rolePairing, Conns: conns[id]})
	}
	return peers, nil
}

// connsOfClients are the listed connections, by client.
func (d *Dialect) connsOfClients(ctx context.Context, h deviceKeys) (map[string][]gateway.Conn, error) {
	items, err := table.QueryAll(ctx, d.core.Table(), table.Query{Partition: h.sockets()})
	if err != nil {
		return nil, fmt.Errorf("failed to read the connections of a device's clients: %w", err)
	}
	conns := map[string][]gateway.Conn{}
	for _, it := range items {
		client := it.Attrs[socketClient].Str()
		conns[client] = append(conns[client], gateway.Conn(it.Attrs[socketConn].Str()))
	}
	return conns, nil
}

// Revoke revokes a client, as its device does.
func (d *Dialect) Revoke(ctx context.Context, group, peer string) error {
	_, h, err := d.operated(ctx, group)
	if err != nil {
		return err
	}
	if peer == deviceMember {
		return fmt.Errorf("a device cannot be revoked, only suspended or forgotten: %w", relay.ErrCannot)
	}
	release, err := d.hold(ctx, h)
	if err != nil {
		return err
	}
	defer release()
	if ok, err := d.toState(ctx, h, peer, stateRevoked, "", 0); err != nil || ok {
		return err
	}
	return relay.ErrUnknown
}

// DropWaiting ends the open exchanges of a client, or of all clients for the device. They count
// as expired.
func (d *Dialect) DropWaiting(ctx context.Context, group, peer string) (int, error) {
	_, h, err := d.operated(ctx, group)
	if err != nil {
		return 0, err
	}
	release, err := d.hold(ctx, h)
	if err != nil {
		return 0, err
	}
	defer release()
	clients := []string{peer}
	if peer == deviceMember {
		entries, err := d.entries(ctx, h)
		if err != nil {
			return 0, err
		}
		clients = clients[:0]
		for _, e := range entries {
			if !slices.Contains(clients, e.client) {
				clients = append(clients, e.client)
			}
		}
	} else if client, err := d.loadClient(ctx, h, peer); err != nil || client == nil {
		return 0, errors.Join(err, relay.ErrUnknown)
	}
	n := 0
	for _, id := range clients {
		ended, err := d.endExchanges(ctx, h, id)
		n += ended
		if err != nil {
			return n, err
		}
	}
	return n, nil
}

// ForgetGroup deletes a device, as it does itself.
func (d *Dialect) ForgetGroup(ctx context.Context, group string) error {
	m, _, err := d.operated(ctx, group)
	if errors.Is(err, relay.ErrUnknown) { // an earlier call has died
		return d.core.CleanGroup(ctx, group)
	}
	if err != nil {
		return err
	}
	return d.delete(ctx, m, func(*relay.Member) bool { return true })
}
