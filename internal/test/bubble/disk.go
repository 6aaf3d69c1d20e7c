package bubble

import (
	"context"
	"sync/atomic"

	"blindpost/shared/relay"
	"blindpost/shared/standalone"
	"blindpost/shared/table"
	"blindpost/shared/table/route"
)

// Disk lets a scenario fail the relay's durable writes.
type Disk struct {
	table.Table
	failure atomic.Pointer[error]
}

// Install makes a relay write through d.
func (d *Disk) Install(c *standalone.Config) {
	c.WrapCore = func(o *relay.Options) {
		d.Table = o.Table
		o.Table = route.New(o.Table, standalone.InMemory(), d)
	}
}

// Fail makes all writes return err until Recover is called.
func (d *Disk) Fail(err error) { d.failure.Store(&err) }

// Recover ends the failure.
func (d *Disk) Recover() { d.failure.Store(nil) }

// Write implements table.Table.
func (d *Disk) Write(ctx context.Context, op table.Op) (table.Item, error) {
	if err := d.failure.Load(); err != nil {
		return table.Item{}, *err
	}
	return d.Table.Write(ctx, op)
}

// Transact implements table.Table.
func (d *Disk) Transact(ctx context.Context, ops []table.Op) error {
	if err := d.failure.Load(); err != nil {
		return *err
	}
	return d.Table.Transact(ctx, ops)
}
