package serve

// This file is part of the binary only in the build for histories, see rig.Build.

import (
	"context"
	"math/rand/v2"
	"os"
	"strconv"
	"time"

	"blindpost/shared/relay"
	"blindpost/shared/standalone"
	"blindpost/shared/table"
	tableroute "blindpost/shared/table/route"
)

// knob reads a duration, in nanoseconds, that the test sets from outside the process. The value is stored as
// the target of a symbolic link, which can be replaced atomically.
func knob(name string) time.Duration {
	text, _ := os.Readlink(os.Getenv("KNOBS") + "/" + name)
	n, _ := strconv.ParseInt(text, 10, 64)
	return time.Duration(n)
}

// rigged lets the test shift the relay's clock and delay its disk writes.
func rigged(cfg standalone.Config) standalone.Config {
	cfg.Now = func() time.Time { return time.Now().Round(0).Add(knob("clock")) }
	cfg.WrapCore = func(o *relay.Options) { o.Table = tableroute.New(o.Table, standalone.InMemory(), slowDisk{o.Table}) }
	return cfg
}

type slowDisk struct{ table.Table }

func (d slowDisk) Write(ctx context.Context, op table.Op) (table.Item, error) {
	time.Sleep(rand.N(knob("disk") + 1))
	return d.Table.Write(ctx, op)
}

func (d slowDisk) Transact(ctx context.Context, ops []table.Op) error {
	time.Sleep(rand.N(knob("disk") + 1))
	return d.Table.Transact(ctx, ops)
}
