package relay

import (
	"context"
	"errors"
	"fmt"
	"maps"

	"blindpost/shared/base/sometimes"
	"blindpost/shared/gateway"
	"blindpost/shared/table"
)

// LoadConn reads the record of a connection, nil if there is none.
func (r *Relay) LoadConn(ctx context.Context, id gateway.Conn) (*Conn, error) {
	it, ok, err := r.Find(ctx, connKey(id), "the connection record")
	if err != nil || !ok {
		return nil, err
	}
	c := connFrom(id, it)
	if r.distributed {
		r.unsaved.complete(c)
	}
	return c, nil
}

// SaveConn writes the record of a connection.
func (r *Relay) SaveConn(ctx context.Context, c *Conn, conds ...table.Cond) error {
	if c.stale {
		return errors.New("failed to save the connection record: it was not read")
	}
	op := table.Op{Action: table.Put, Key: connKey(c.ID), Conds: conds, Set: c.attrs()}
	if r.distributed && len(conds) == 0 {
		// Others may note meanwhile what they have posted.
		op.Action = table.Update
		for _, name := range recOptional {
			if _, set := op.Set[name]; !set {
				op.Remove = append(op.Remove, name)
			}
		}
	}
	if ttl := r.connRecordTTL; ttl > 0 {
		op.Expires = c.At.Add(ttl)
	}
	defer r.recordsWritten.Add(1)
	if _, err := r.table.Write(ctx, op); err != nil {
		return fmt.Errorf("failed to save the connection record: %w", err)
	}
	if r.distributed {
		r.unsaved.forget(c.ID)
	}
	return nil
}

// SaveDrain writes c.Drain, and nothing else: a job may drain while a handler changes the
// rest of the record.
func (r *Relay) SaveDrain(ctx context.Context, c *Conn) error {
	op := table.Op{Set: table.Attrs{recDrained: table.Number(c.Drain.Posted)}}
	if c.Drain.Paused != 0 {
		op.Set[recDrainPaused] = table.Number(c.Drain.Paused)
	} else {
		op.Remove = []string{recDrainPaused}
	}
	return r.changeConn(ctx, c.ID, op)
}

// SaveDone is Done, and saves nothing else. Where the front never delivers a frame
// again, it does nothing.
func (r *Relay) SaveDone(ctx context.Context, c *Conn) error {
	if c.frame == "" {
		return nil
	}
	c.Done()
	return r.changeConn(ctx, c.ID, table.Op{Set: table.Attrs{recDone: c.doneAttr()}})
}

// ChangeConn changes a part of a record, on the conditions of op, or else if the record still
// exists. It neither brings a deleted record back nor undoes what another handler has written. It
// returns the connection as it was before, nil if it has changed nothing.
func (r *Relay) ChangeConn(ctx context.Context, id gateway.Conn, op table.Op) (*Conn, error) {
	defer r.recordsWritten.Add(1)
	op.Action, op.Key = table.Update, connKey(id)
	if len(op.Conds) == 0 {
		op.Conds = []table.Cond{table.IfExists()}
	}
	old, err := r.table.Write(ctx, op)
	if err == nil {
		return connFrom(id, old), nil
	}
	if sometimes.True(errors.Is(err, table.ErrCondition), "relay: a record went before its change") {
		return nil, nil
	}
	return nil, fmt.Errorf("failed to change the connection record: %w", err)
}

func (r *Relay) changeConn(ctx context.Context, id gateway.Conn, op table.Op) error {
	_, err := r.ChangeConn(ctx, id, op)
	return err
}

// DropKept deletes attributes of the keeper, in c and in its record.
func (r *Relay) DropKept(ctx context.Context, c *Conn, names []string) error {
	if c.ahead != nil && c.ahead.to == c.Member {
		c.ahead = nil // it writes to itself, and the keeper has changed its item too
	}
	c.kept = maps.Clone(c.kept)
	for _, name := range names {
		delete(c.kept, name)
	}
	return r.changeConn(ctx, c.ID, table.Op{Remove: names})
}

func (r *Relay) deleteConn(ctx context.Context, id gateway.Conn) error {
	defer r.recordsWritten.Add(1)
	if _, err := r.table.Write(ctx, table.Op{Action: table.Delete, Key: connKey(id)}); err != nil {
		return fmt.Errorf("failed to delete the connection record: %w", err)
	}
	r.rates.Forget(windowName{id, false}, windowName{id, true})
	r.addresses.left(id)
	r.unsaved.forget(id)
	return nil
}
