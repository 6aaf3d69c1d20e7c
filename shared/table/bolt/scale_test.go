package bolt

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"go.etcd.io/bbolt"

	"blindpost/shared/table"
)

// withPartitions is a table with 2,000 partitions in more than 1,000 pages, and some free pages.
func withPartitions(t *testing.T, o Options) *Table {
	tbl := openWith(t, filepath.Join(t.TempDir(), "t.db"), o)
	at := func(i int) table.Key { return table.Key{Partition: fmt.Sprintf("p%04d", i), Sort: "s"} }
	for i := range 20 {
		var ops []table.Op
		for j := range 100 {
			ops = append(ops, table.Op{Action: table.Put, Key: at(100*i + j), Set: secret(j, tbl.db.Info().PageSize/2)})
		}
		if err := tbl.Transact(ctx, ops); err != nil {
			t.Fatal(err)
		}
	}
	for i := range 5 {
		mustWrite(t, tbl, table.Op{Action: table.Put, Key: at(300 * i), Set: secret(i, 10)})
	}
	return tbl
}

// A Go map never shrinks, and each commit iterates over the map of deltas. Opening the file must
// therefore not put all partitions into it.
func TestStartKeepsTheMapOfACommitSmall(t *testing.T) {
	tbl := withPartitions(t, Options{})
	defer closeTable(t, tbl)
	told, most := 0, 0
	tbl.room.account = func(string, int64) {
		told++
		most = max(most, len(tbl.room.deltas))
	}
	if err := tbl.openRoom(); err != nil || told != 2000 || most > 1 {
		t.Errorf("openRoom reported %d partitions with up to %d in the map (%v), want 2000 and 1", told, most, err)
	}
}

// freePages agrees with an inspection of every page, without doing such an inspection itself.
func TestFreePagesAreFoundWithoutAWalk(t *testing.T) {
	tbl := withPartitions(t, Options{})
	defer closeTable(t, tbl)
	err := tbl.db.Update(func(tx *bbolt.Tx) error {
		free, err := tbl.db.freePages(tx)
		noError(t, err)
		var listed []int
		// bbolt allocates for each page that it is asked about.
		if n := testing.AllocsPerRun(5, func() { listed = free.sorted() }); n > 300 {
			t.Errorf("%v allocations for %d pages, want at most 300", n, free.filePages)
		}
		var all, want []int
		for id := range free.filePages {
			all = append(all, id)
			if p, _ := tx.Page(id); p == nil || p.Type == "free" {
				want = append(want, id)
			}
		}
		if !slices.Equal(listed, want) {
			t.Errorf("sorted = %v, want %v", listed, want)
		}
		if got := free.among(append(all, free.filePages)); !slices.Equal(got, want) {
			t.Errorf("among all pages = %v, want %v", got, want)
		}
		if free.list.count() == 0 {
			t.Error("no page is free: the test shows nothing")
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
