package version_test

import (
	"context"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"blindpost/internal/util/version"
	"blindpost/shared/metrics"
	"blindpost/shared/table"
	"blindpost/shared/table/bolt"
	"blindpost/shared/table/mem"
	"blindpost/shared/table/route"
)

// A stamp records an item's version. It must stop being current as soon as the item is written, because readers use it
// to validate their cached copies.

// eachTable runs a test for an item in memory and one in the file, behind the wrappers of the binary.
func eachTable(t *testing.T, test func(*testing.T, table.Table, table.Key)) {
	for _, partition := range []string{"memory", "file"} {
		t.Run(partition, func(t *testing.T) {
			file, err := bolt.Open(filepath.Join(t.TempDir(), "test.db"), bolt.Options{})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = file.Close(context.Background()) })
			both := route.New(mem.New(time.Now), []string{"memory"}, file)
			test(t, metrics.NewTable(both, metrics.New(metrics.Options{})), table.Key{Partition: partition, Sort: "item"})
		})
	}
}

func TestEachWriteOutdatesTheStamp(t *testing.T) {
	eachTable(t, func(t *testing.T, tbl table.Table, k table.Key) {
		for i, op := range []table.Op{
			{Action: table.Put, Key: k, Set: table.Attrs{"n": table.Number(1)}},
			{Action: table.Update, Key: k, Add: map[string]int64{"n": 1}},
			{Action: table.Update, Key: k, Remove: []string{"n"}},
			{Action: table.Delete, Key: k},
			{Action: table.Update, Key: k, Add: map[string]int64{"n": 1}},
			{Action: table.Put, Key: k, Set: table.Attrs{"n": table.Number(7)}},
			{Action: table.Update, Key: k, Add: map[string]int64{"n": 1}},
			{Action: table.Delete, Key: k},
		} {
			stamp := version.Of(tbl, k.Partition, k.Sort)
			_, _ = tbl.Get(t.Context(), k)
			if !stamp.Current() {
				t.Fatalf("the stamp is not current before write %d", i)
			}
			var err error
			if i < 4 {
				_, err = tbl.Write(t.Context(), op)
			} else {
				err = tbl.Transact(t.Context(), []table.Op{op})
			}
			if err != nil || stamp.Current() {
				t.Fatalf("after write %d: current %v, error %v, want an outdated stamp and no error", i, stamp.Current(), err)
			}
		}
	})
}

func TestItemIsUnchangedWhileItsStampIsCurrent(t *testing.T) {
	eachTable(t, func(t *testing.T, tbl table.Table, k table.Key) {
		var done atomic.Bool
		go func() {
			defer done.Store(true)
			for range 50 {
				if _, err := tbl.Write(t.Context(), table.Op{Action: table.Update, Key: k, Add: map[string]int64{"n": 1}}); err != nil {
					t.Error(err)
				}
			}
		}()
		read := func() int64 {
			it, _ := tbl.Get(t.Context(), k) // 0 before the first write
			return it.Attrs["n"].Num()
		}
		var stamp version.Stamp
		var kept int64
		for !done.Load() {
			if now := read(); !stamp.Current() {
				stamp = version.Of(tbl, k.Partition, k.Sort)
				kept = read()
			} else if now != kept {
				t.Errorf("the stamp of %d is current, and the table has %d", kept, now)
				stamp = version.Stamp{}
			}
		}
	})
}

// A wrapper may answer reads by itself, or share its table with other processes.
func TestUnknownTableHasNoCurrentStamp(t *testing.T) {
	under := mem.New(time.Now)
	file, err := bolt.Open(filepath.Join(t.TempDir(), "relay.db"), bolt.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = file.Close(t.Context()) }()
	for _, wrapped := range []table.Table{
		struct{ table.Table }{under},
		struct{ *mem.Table }{under},
		struct{ *bolt.Table }{file},
		struct{ *route.Table }{route.New(under, nil, under)},
	} {
		if version.Of(wrapped, "p", "s").Current() || version.Of(route.New(wrapped, nil, wrapped), "p", "s").Current() {
			t.Errorf("the stamp of %T is current, want it never current", wrapped)
		}
	}
}
