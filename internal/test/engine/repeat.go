package engine

import (
	"context"
	"testing"
	"time"

	"blindpost/internal/test/util/seeds"
	"blindpost/shared/table"
)

// Repeat checks determinism: a seed gives the same schedule twice, and also over the database file.
func (s Suite) Repeat(t *testing.T) {
	start := seeds.First(t)
	for seed := start; seed < start+s.Again/slowdown; seed++ {
		o := &Options{World: s.World}
		if first, again := runSchedule(t, seed, o, nil).fingerprint(), runSchedule(t, seed, o, &trace{}).fingerprint(); first != again {
			t.Errorf("seed %d: runs differ: %x, then %x", seed, first, again)
		}
	}
	s.RepeatOver(t, Bolt(), start, s.Again/3/slowdown)
}

// RepeatOver compares n schedules over memory with the same ones over another table.
//
// The contract leaves two things to each table. One is when it removes an expired item, which
// shows when the clock is set back: those schedules do not count. The other is where a page
// ends: here both tables answer in whole pages.
func (s Suite) RepeatOver(t *testing.T, other Store, start, n uint64) {
	for seed := start; n > 0; seed++ {
		first := runSchedule(t, seed, &Options{World: s.World, Store: inWholePages(Mem())}, nil)
		if first.setBack {
			continue
		}
		n--
		again := runSchedule(t, seed, &Options{World: s.World, Store: inWholePages(other)}, nil)
		if first.fingerprint() != again.fingerprint() {
			t.Errorf("seed %d: over mem %x, over %s %x", seed, first.fingerprint(), other.Name, again.fingerprint())
		}
	}
}

// fingerprint distinguishes one schedule from another.
type fingerprint struct {
	hash   uint64
	counts Counts
}

func (e *Engine) fingerprint() fingerprint { return fingerprint{e.hash, e.counts} }

func inWholePages(s Store) Store {
	open := s.Open
	s.Open = func(dir string, now func() time.Time) (table.Table, func() error, error) {
		t, closing, err := open(dir, now)
		return wholePages{t}, closing, err
	}
	return s
}

// wholePages ends a page only at the limit of its query.
type wholePages struct{ table.Table }

func (w wholePages) Query(ctx context.Context, q table.Query) (table.Page, error) {
	items, err := table.QueryAll(ctx, w.Table, q)
	if q.Limit == 0 || len(items) < q.Limit {
		return table.Page{Items: items}, err
	}
	return table.Page{Items: items, More: true, Next: items[len(items)-1].Key.Sort}, err
}
