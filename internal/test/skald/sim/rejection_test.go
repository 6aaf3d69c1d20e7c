package sim

import (
	"context"
	"strings"
	"testing"

	"blindpost/internal/test/engine"
	"blindpost/internal/test/util/shortform"
	"blindpost/shared/table"
)

// onRecord changes the connection records that the relay reads.
func onRecord(change func(table.Attrs)) func(*engine.Engine, table.Table) table.Table {
	return onRead(func(_ *engine.Task, k table.Key, read table.Attrs) {
		if strings.HasPrefix(k.Partition, connPrefix) {
			change(read)
		}
	})
}

// onListed changes the members that the relay lists.
func onListed(change func(table.Attrs)) func(*engine.Engine, table.Table) table.Table {
	return func(_ *engine.Engine, next table.Table) table.Table {
		return &engine.MutantTable{Table: next, OnQuery: func(_ context.Context, _ table.Query, p table.Page) table.Page {
			for _, it := range p.Items {
				if isMember(it.Key) {
					change(it.Attrs)
				}
			}
			return p
		}}
	}
}

// The relay stops announcing a pending phone once the agent has heard of it and omitted it from a later
// Authorize. Each case breaks that rule by falsifying one attribute, and some simulated run must then fail
// with the given text.
func TestFaultsOfRejection(t *testing.T) {
	shortform.Skip(t)
	findPlanted(t, func(e *engine.Engine) engine.World { return newWorld(e, false) }, []planted{
		{engine.Mutation{Name: "first-list-rejects", Table: onRecord(func(read table.Attrs) {
			if _, hasChallenge := read["p"]; !hasChallenge { // before the Auth, the mark would delay a refusal
				read["mk"] = table.Number(1)
			}
		})}, "by the first list"},
		{engine.Mutation{Name: "unconfirmed-is-rejected", Table: onRecord(func(read table.Attrs) {
			read["nc"] = table.String(strings.Join(strings.Split("123456789abcdefghijklmnopqrstuvwxyz", ""), " "))
		})}, "has not heard"},
		{engine.Mutation{Name: "no-list-rejects", Table: onRecord(func(read table.Attrs) {
			delete(read, "mk")
		})}, "is told again"},
		{engine.Mutation{Name: "rejection-forgotten", Table: onListed(func(read table.Attrs) {
			delete(read, "x.rejected")
		})}, "which was rejected"},
		{engine.Mutation{Name: "announced-only-once", Table: onListed(func(read table.Attrs) {
			read["x.rejected"] = table.Number(1)
		})}, "awaits a decision"},
	})
}
