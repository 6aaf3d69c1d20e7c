package agentknock

import (
	"context"
	"errors"
	"fmt"

	"blindpost/shared/gateway"
	"blindpost/shared/relay"
	"blindpost/shared/table"
)

// The connections of clients are listed, so that a suspension can close them.

func (h deviceKeys) sockets() string { return SocketPartition + h.device + "/" + h.generation }

func socketKey(s *session, c *relay.Conn) table.Key {
	return table.Key{Partition: s.keys().sockets(), Sort: s.Client + "/" + string(c.ID)}
}

func (d *Dialect) listSocket(ctx context.Context, c *relay.Conn, s *session) error {
	op := table.Op{
		Action: table.Put, Key: socketKey(s, c),
		Set: table.Attrs{socketClient: table.String(s.Client), socketConn: table.String(string(c.ID)), socketAt: table.Number(c.At.UnixMilli())},
	}
	if ttl := d.core.ConnRecordTTL(); ttl > 0 {
		op.Expires = c.At.Add(ttl)
	}
	if _, err := d.core.Table().Write(ctx, op); err != nil {
		return fmt.Errorf("failed to list a connection: %w", err)
	}
	return nil
}

// spareConnections is how many connections a client may have beyond its open exchanges.
const spareConnections = 4

// tooManySockets reports whether a client has more connections than it can use. A handler lists
// its connection before it asks, so that several at once admit no more. Connections whose end was
// not reported are taken off the list.
func (d *Dialect) tooManySockets(ctx context.Context, c *relay.Conn, s *session) (bool, error) {
	limit := int(d.lim().ClientOpenExchanges)
	if limit == 0 {
		return false, nil
	}
	limit += spareConnections
	q := table.Query{Partition: s.keys().sockets(), Prefix: s.Client + "/", Limit: limit + 1}
	items, err := table.QueryAll(ctx, d.core.Table(), q)
	if err != nil {
		return false, fmt.Errorf("failed to count the connections of a client: %w", err)
	}
	return d.moreSocketsThan(ctx, c, items, int64(limit))
}

// moreSocketsThan reports whether more than limit of the listed connections are still there.
func (d *Dialect) moreSocketsThan(ctx context.Context, c *relay.Conn, items []table.Item, limit int64) (bool, error) {
	there := int64(len(items))
	for i := 0; i < len(items) && there > limit; i++ {
		id, looked := gateway.Conn(items[i].Attrs[socketConn].Str()), d.core.Now()
		_, err := d.core.Front().Stat(ctx, id)
		err = d.core.Unopened(err, id, timeFrom(items[i].Attrs[socketAt]), looked)
		if !errors.Is(err, gateway.ErrGone) || id == c.ID {
			continue
		}
		if _, err := d.core.Table().Write(ctx, table.Op{Action: table.Delete, Key: items[i].Key}); err != nil {
			return false, fmt.Errorf("failed to take a connection off the list: %w", err)
		}
		there--
	}
	return there > limit, nil
}

func (d *Dialect) unlistSocket(ctx context.Context, c *relay.Conn, s *session) error {
	if _, err := d.core.Table().Write(ctx, table.Op{Action: table.Delete, Key: socketKey(s, c)}); err != nil {
		return fmt.Errorf("failed to take a connection off the list: %w", err)
	}
	return nil
}

// closeSockets closes the connections of one client, or of all if client is "". The error
// is gateway.ErrNotOpen if one could not be closed yet.
func (d *Dialect) closeSockets(ctx context.Context, h deviceKeys, client string, code gateway.CloseCode, reason string) error {
	q := table.Query{Partition: h.sockets()}
	if client != "" {
		q.Prefix = client + "/"
	}
	items, err := table.QueryAll(ctx, d.core.Table(), q)
	if err != nil {
		return fmt.Errorf("failed to read the connections of a client: %w", err)
	}
	var errs []error
	for _, it := range items {
		id, looked := gateway.Conn(it.Attrs[socketConn].Str()), d.core.Now()
		err := d.core.Unopened(d.core.ForceClose(ctx, id, code, reason), id, timeFrom(it.Attrs[socketAt]), looked)
		if err != nil && !errors.Is(err, gateway.ErrGone) {
			errs = append(errs, fmt.Errorf("failed to close a connection of a client: %w", err))
		}
	}
	return errors.Join(errs...)
}

// evict closes the connections of a suspended or revoked client. A job closes what is not
// open yet.
func (d *Dialect) evict(ctx context.Context, b jobBody, state string) error {
	err := d.closeSocketsIn(ctx, b, state)
	if errors.Is(err, gateway.ErrNotOpen) {
		return d.later(ctx, jobEvict, b, d.core.Now())
	}
	return err
}

func (d *Dialect) closeSocketsIn(ctx context.Context, b jobBody, state string) error {
	code, over := closeCodeOf(state)
	if !over {
		return nil
	}
	return d.closeSockets(ctx, b.keys(), b.Client, code, "client "+state)
}

func (d *Dialect) evictJob(ctx context.Context, b jobBody) error {
	client, err := d.loadClient(ctx, b.keys(), b.Client)
	if err != nil || client == nil {
		return err
	}
	return d.closeSocketsIn(ctx, b, client.State)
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

// Disconnected takes the connection of a client off the list, and forgets what is outstanding on
// that of a device, for which the core has called MemberLeft before.
func (d *Dialect) Disconnected(ctx context.Context, c *relay.Conn) error {
	s, err := sessionOf(c)
	if err != nil {
		return err
	}
	if s.role() == roleDevice {
		if _, err := d.core.Table().Write(ctx, table.Op{Action: table.Delete, Key: windowKey(c.ID)}); err != nil {
			return fmt.Errorf("failed to forget what is outstanding: %w", err)
		}
		return nil
	}
	if err := d.unlistSocket(ctx, c, s); err != nil {
		return err
	}
	d.core.Observer().Left(name, s.role())
	d.core.LogGone(ctx, c, s.keys().group(), s.Client, s.role())
	return nil
}
