package sim

import (
	"context"
	"strings"
	"testing"

	"blindpost/internal/test/engine"
	"blindpost/internal/test/util/seeds"
	"blindpost/internal/test/util/shortform"
	"blindpost/shared/table"
)

// allGiveHints returns a world with mailboxes of at most three messages, in which all senders attach hints.
// Hints (such as a priority or a topic) say which messages the relay may evict from a full mailbox.
func allGiveHints(e *engine.Engine) engine.World {
	w := allAcknowledge(e).(*world)
	w.plan.hints = e.Rand
	w.plan.cap = min(w.plan.cap, 3)
	return w
}

// holdWithHints runs schedules of allGiveHints, because the ordinary schedules rarely have hints.
func holdWithHints(t *testing.T, o engine.Options) {
	t.Helper()
	o.World = allGiveHints
	o.Start = seeds.First(t)
	if f := engine.Run(t, o).Failure; f != nil {
		t.Fatalf("%s\n%v", strings.Join(f.Trace, "\n"), f)
	}
}

func TestFullMailboxes(t *testing.T) {
	holdWithHints(t, engine.Options{Seeds: seeds.Env("SEEDS", shortform.Seeds(100))})
}

func TestFullMailboxesOverBolt(t *testing.T) {
	shortform.Skip(t)
	holdWithHints(t, engine.Options{Seeds: 20, Store: engine.Bolt()})
}

// misreadsEntries changes the mailbox entries that the relay lists.
func misreadsEntries(change func(table.Attrs)) func(*engine.Engine, table.Table) table.Table {
	return func(_ *engine.Engine, next table.Table) table.Table {
		return &engine.MutantTable{Table: next, OnQuery: func(_ context.Context, q table.Query, p table.Page) table.Page {
			if strings.HasPrefix(q.Partition, mailboxPrefix) {
				for _, it := range p.Items {
					change(it.Attrs)
				}
			}
			return p
		}}
	}
}

// Each case makes the relay misread one stored hint. Some simulated run must then fail with the given text.
func TestFaultsOfAFullMailbox(t *testing.T) {
	shortform.Skip(t)
	findPlanted(t, allGiveHints, []planted{
		{engine.Mutation{Name: "no-priorities", Table: misreadsEntries(func(a table.Attrs) { delete(a, "pr") })}, "has not been delivered"},
		{engine.Mutation{Name: "no-sources", Table: misreadsEntries(func(a table.Attrs) { delete(a, "so") })}, "has not been delivered"},
		{engine.Mutation{Name: "no-topics", Table: misreadsEntries(func(a table.Attrs) { delete(a, "tp") })}, "has not been delivered"},
		{engine.Mutation{Name: "all-are-expendable", Table: misreadsEntries(func(a table.Attrs) { a["x"] = table.Number(1) })}, "has not been delivered"},
		{engine.Mutation{Name: "none-is-expendable", Table: misreadsEntries(func(a table.Attrs) { delete(a, "x") })}, "had to give way"},
	})
}
