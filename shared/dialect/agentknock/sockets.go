package agentknock

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
	"blindpost/shared/settings"
	"blindpost/shared/table"
)

// A client is no member, so the core does not know which connections it has. This file lists them in the table, so that
// they can be counted against limits, and closed when the client is suspended or revoked.

// sockets owns the list of client connections, by which they are counted and closed.
type sockets struct {
	deps     *deps
	limits   *atomic.Pointer[Limits]
	store    *store
	schedule scheduler
}

// sockets is the partition that lists the connections of the device's clients.
func (keys deviceKeys) sockets() string { return SocketPartition + keys.device + "/" + keys.generation }

func socketKey(s *session, c *core.Conn) table.Key {
	return table.Key{Partition: s.keys().sockets(), Sort: s.Client + "/" + string(c.ID)}
}

// add puts a connection on the list.
func (sk *sockets) add(ctx context.Context, c *core.Conn, s *session) error {
	op := table.Op{
		Action: table.Put, Key: socketKey(s, c),
		Set: table.Attrs{socketClient: table.String(s.Client), socketConn: table.String(string(c.ID)), socketAt: table.Number(c.At.UnixMilli())},
	}
	if ttl := sk.deps.ConnRecordTTL; ttl > 0 { // set where the front may never report the Disconnect
		op.Expires = c.At.Add(ttl)
	}
	if _, err := sk.deps.Table.Write(ctx, op); err != nil {
		return fmt.Errorf("list connection %s: %w", c.ID, err)
	}
	return nil
}

// spareConnections is how many connections a client may have beyond its open exchanges.
const spareConnections = 4

// overLimit reports whether a client has more connections than it can use. Callers add theirs first, so that concurrent
// upgrades cannot exceed the limit. If the list is too long, connections that are gone are removed from it first.
func (sk *sockets) overLimit(ctx context.Context, c *core.Conn, s *session) (bool, error) {
	limit := int(sk.limits.Load().ClientOpenExchanges)
	if limit == 0 {
		return false, nil
	}
	limit += spareConnections
	// Read the whole list. If two upgrades add to a full list that has one dead entry, and each read only
	// limit+1 entries, each would discount the dead one and both would pass.
	q := table.Query{Partition: s.keys().sockets(), Prefix: s.Client + "/"}
	items, err := table.QueryAll(ctx, sk.deps.Table, q)
	if err != nil {
		return false, fmt.Errorf("count the client connections of device %s: %w", short(s.Device), err)
	}
	return sk.pruneGone(ctx, c, items, int64(limit))
}

// pruneGone removes connections that are gone from the list, until no more than limit of items remain or too many have
// proved open. It reports whether more than limit remain. c is the caller's own connection, which is not open yet.
func (sk *sockets) pruneGone(ctx context.Context, c *core.Conn, items []table.Item, limit int64) (bool, error) {
	open := int64(len(items))
	var kept int64 // of those that were checked
	for i := 0; kept <= limit && open > limit; i++ {
		id := gateway.Conn(items[i].Attrs[socketConn].Str())
		// The front also calls a connection gone whose Connect has not returned. Unopened tells the two apart, or a
		// concurrent upgrade would be taken off the list, and a revocation could not close it.
		asked := sk.deps.Now()
		_, err := sk.deps.Front.Stat(ctx, id)
		err = sk.deps.Conns.Unopened(err, id, timeFrom(items[i].Attrs[socketAt]), asked)
		if !errors.Is(err, gateway.ErrGone) || id == c.ID {
			kept++
			continue
		}
		if _, err := sk.deps.Table.Write(ctx, table.Op{Action: table.Delete, Key: items[i].Key}); err != nil {
			return false, fmt.Errorf("unlist connection %s: %w", id, err)
		}
		open--
	}
	return open > limit, nil
}

func (sk *sockets) remove(ctx context.Context, c *core.Conn, s *session) error {
	if _, err := sk.deps.Table.Write(ctx, table.Op{Action: table.Delete, Key: socketKey(s, c)}); err != nil {
		return fmt.Errorf("unlist connection %s: %w", c.ID, err)
	}
	return nil
}

// allClients stands for every client of a device.
const allClients = ""

// closeAll closes the connections of one client, or of allClients. The error
// is gateway.ErrNotOpen if one could not be closed yet.
func (sk *sockets) closeAll(ctx context.Context, keys deviceKeys, client string, code gateway.CloseCode, reason string) error {
	q := table.Query{Partition: keys.sockets()}
	if client != allClients {
		q.Prefix = client + "/"
	}
	items, err := table.QueryAll(ctx, sk.deps.Table, q)
	if err != nil {
		return fmt.Errorf("list the client connections of device %s: %w", short(keys.device), err)
	}
	var errs []error
	for _, it := range items {
		id := gateway.Conn(it.Attrs[socketConn].Str())
		// A connection whose Connect has not returned looks gone, but will open. Unopened reports gateway.ErrNotOpen
		// for it, so that the caller has it closed later.
		asked := sk.deps.Now()
		err := sk.deps.Conns.Unopened(sk.deps.Conns.ForceClose(ctx, id, code, reason), id, timeFrom(it.Attrs[socketAt]), asked)
		if err != nil && !errors.Is(err, gateway.ErrGone) {
			errs = append(errs, fmt.Errorf("close connection %s: %w", id, err))
		}
	}
	return errors.Join(errs...)
}

// evict closes the connections of a suspended or revoked client. A job closes those that are not open yet.
func (sk *sockets) evict(ctx context.Context, b jobBody, state string) error {
	err := sk.closeForState(ctx, b, state)
	if errors.Is(err, gateway.ErrNotOpen) {
		return sk.schedule(ctx, jobEvict, b, sk.deps.Now())
	}
	return err
}

// closeForState closes the connections of the client that b names, if its state calls for that.
func (sk *sockets) closeForState(ctx context.Context, b jobBody, state string) error {
	code, over := closeCodeOf(state)
	if !over {
		return nil
	}
	return sk.closeAll(ctx, b.keys(), b.Client, code, "client "+state)
}

// evictJob runs a jobEvict. It reads the client again, because the device may have activated it meanwhile.
func (sk *sockets) evictJob(ctx context.Context, b jobBody) error {
	client, err := sk.store.loadClient(ctx, b.keys(), b.Client)
	if err != nil || client == nil {
		return err
	}
	return sk.closeForState(ctx, b, client.State)
}

// closeCodeOf is the code that connections of a client in a state are closed with; false
// if they stay open.
func closeCodeOf(state string) (gateway.CloseCode, bool) {
	switch state {
	case stateSuspended:
		return gateway.CloseSuspended, true
	case stateRevoked:
		return gateway.CloseRevoked, true
	}
	return 0, false
}

// Disconnected removes a client's connection from the list. For a device, it deletes the
// connection's window; the core has already called MemberLeft.
func (d *Dialect) Disconnected(ctx context.Context, c *core.Conn) error {
	s, err := sessionOf(c)
	if err != nil {
		return err
	}
	if s.role() == roleDevice {
		return d.outbox.windows.forget(ctx, c.ID)
	}
	if err := d.sockets.remove(ctx, c, s); err != nil {
		return err
	}
	d.deps.Observer.Left(name, s.role())
	d.deps.LogDisconnected(ctx, c, s.keys().group(), s.Client, s.role())
	return nil
}

// byClient are the listed connections, by client.
func (sk *sockets) byClient(ctx context.Context, keys deviceKeys) (map[string][]gateway.Conn, error) {
	items, err := table.QueryAll(ctx, sk.deps.Table, table.Query{Partition: keys.sockets()})
	if err != nil {
		return nil, fmt.Errorf("list the client connections of device %s: %w", short(keys.device), err)
	}
	conns := map[string][]gateway.Conn{}
	for _, it := range items {
		client := it.Attrs[socketClient].Str()
		conns[client] = append(conns[client], gateway.Conn(it.Attrs[socketConn].Str()))
	}
	return conns, nil
}

// addWithinQuota adds a connection to the list, or returns a *quota.Error. The quota counts the connections of all
// enrolled clients of the device, and no pairings.
func (sk *sockets) addWithinQuota(ctx context.Context, c *core.Conn, s *session) error {
	keys := s.keys()
	q, err := sk.deps.Quotas.Of(ctx, keys.group(), admittedAsItself)
	if err != nil {
		return err
	}
	if q.Connections == 0 || s.Pairing != nil {
		return sk.add(ctx, c, s)
	}
	release, err := sk.deps.Quotas.LockConnections(ctx, q) // or two upgrades in this process could both take the last place
	if err != nil {
		return err
	}
	defer release()
	clients, err := sk.store.enrolledClients(ctx, keys)
	if err != nil {
		return err
	}
	others, err := table.QueryAll(ctx, sk.deps.Table, table.Query{Partition: keys.sockets()})
	if err != nil {
		return fmt.Errorf("count the connections of device %s: %w", short(keys.device), err)
	}
	others = slices.DeleteFunc(others, func(it table.Item) bool {
		return !clients[it.Attrs[socketClient].Str()] || it.Key == socketKey(s, c)
	})
	switch many, err := sk.pruneGone(ctx, c, others, q.Connections-1); { // one place is for c
	case err != nil:
		return err
	case many:
		return sk.deps.Quotas.Exceeded(q.Group, settings.QuotaConnections)
	}
	return sk.add(ctx, c, s)
}
