package bubble

import (
	"sync/atomic"

	"blindpost/internal/test/util/faulty"
	"blindpost/shared/relay"
	"blindpost/shared/standalone"
	"blindpost/shared/table/route"
)

// Disk lets a scenario fail the relay's durable writes.
type Disk struct {
	failure atomic.Pointer[error]
}

// Install makes a relay write through d.
func (d *Disk) Install(c *standalone.Config) {
	c.WrapCore = func(o *relay.Options) {
		o.Table = route.New(o.Table, standalone.InMemory(), &faulty.Table{Table: o.Table, Around: d.around})
	}
}

// Fail makes all writes return err until Recover is called.
func (d *Disk) Fail(err error) { d.failure.Store(&err) }

// Recover ends the failure.
func (d *Disk) Recover() { d.failure.Store(nil) }

func (d *Disk) around(s faulty.Step, do func() error) error {
	if err := d.failure.Load(); err != nil && !s.IsRead() {
		return *err
	}
	return do()
}
