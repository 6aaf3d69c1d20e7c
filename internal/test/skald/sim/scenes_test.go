package sim

import (
	"context"
	"strings"
	"testing"

	"blindpost/internal/test/engine"
	"blindpost/shared/table"
)

// A scene is a scripted race that reproduces a past bug (see scenes.go). Each must pass with the real relay,
// and must fail when the table hides the attribute on which the fix relies.
func TestScenes(t *testing.T) {
	// Without the random part a schedule is cheap, and only a scene can find the fault.
	scenesOnly := func(e *engine.Engine) engine.World {
		w := newWorld(e, false)
		e.Plan.Steps = 0
		w.plan.expiry = false
		w.plan.step = 3
		return w
	}
	o := engine.Options{World: scenesOnly, Start: engine.Harsh, Seeds: 30, FunctionsOnly: true}
	if f := engine.Run(t, o).Failure; f != nil {
		t.Fatalf("%s\n%v", strings.Join(f.Trace, "\n"), f)
	}
	for _, c := range []struct {
		name, want string
		hide       func(k *connection, read table.Attrs)
	}{
		{"late frame", "of the same sender", func(_ *connection, read table.Attrs) { delete(read, "ov") }},
		{"late OFFLINE", `last told "OFFLINE"`, func(k *connection, read table.Attrs) {
			if k.role == asPairing && k.world.stillPairedBy(k) && read["role"].Str() == "client" {
				delete(read, "ep")
			}
		}},
		{"long list", "answers unauthorized", func(k *connection, read table.Attrs) {
			if k.role == asClient {
				delete(read, "x.list.id")
			}
		}},
	} {
		o.Mutation = &engine.Mutation{Table: func(_ *engine.Engine, next table.Table) table.Table {
			hide := func(ctx context.Context, items ...table.Item) {
				if k := connectionOf(engine.TaskOf(ctx)); k != nil {
					for _, it := range items {
						c.hide(k, it.Attrs)
					}
				}
			}
			return &engine.MutantTable{
				Table: next,
				OnGet: func(ctx context.Context, _ table.Key, it table.Item, err error) (table.Item, error) {
					hide(ctx, it)
					return it, err
				},
				OnQuery: func(ctx context.Context, _ table.Query, p table.Page) table.Page {
					hide(ctx, p.Items...)
					return p
				},
			}
		}}
		if f := engine.Run(t, o).Failure; f == nil || !strings.Contains(f.Detail, c.want) {
			t.Errorf("%s: the failure is %v, want one with %q", c.name, f, c.want)
		}
	}
}
