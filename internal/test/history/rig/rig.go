// Package rig starts the relays that package history checks, and injects their faults.
package rig

import (
	"context"
	"errors"
	"testing"

	"blindpost/internal/test/history"
	"blindpost/internal/test/util/faultinjector"
	"blindpost/shared/relay"
	"blindpost/shared/settings"
	"blindpost/shared/table"
)

// Plant plants a bug by changing a relay's table, queue or front. It is called for each process.
// core returns the relay once it is running, and nil before.
type Plant func(o *relay.Options, core func() *relay.Relay)

func values(t *testing.T, p history.Plan) settings.Values {
	v := settings.Defaults()
	for name, text := range faultinjector.Settings(p) {
		if err := v.Set("", settings.Line, name, text); err != nil {
			t.Fatal(err)
		}
	}
	return v
}

func secrets(context.Context) ([]string, error) { return []string{history.AelosSecret}, nil }

var errKilled = errors.New("the process was killed")

// gated is a table whose calls pass a gate, which may delay them or make them fail.
type gated struct {
	table.Table
	gate func(ctx context.Context, writes bool, call func() error) error
}

func through[T any](ctx context.Context, g gated, writes bool, call func() (T, error)) (T, error) {
	var got, none T
	if err := g.gate(ctx, writes, func() (err error) { got, err = call(); return err }); err != nil {
		return none, err
	}
	return got, nil
}

func (g gated) Get(ctx context.Context, k table.Key) (table.Item, error) {
	return through(ctx, g, false, func() (table.Item, error) { return g.Table.Get(ctx, k) })
}

func (g gated) Query(ctx context.Context, q table.Query) (table.Page, error) {
	return through(ctx, g, false, func() (table.Page, error) { return g.Table.Query(ctx, q) })
}

func (g gated) Write(ctx context.Context, op table.Op) (table.Item, error) {
	return through(ctx, g, true, func() (table.Item, error) { return g.Table.Write(ctx, op) })
}

func (g gated) Transact(ctx context.Context, ops []table.Op) error {
	return g.gate(ctx, true, func() error { return g.Table.Transact(ctx, ops) })
}
