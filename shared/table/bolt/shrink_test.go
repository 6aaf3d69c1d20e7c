package bolt

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"blindpost/shared/table"
)

// A file that was large once and holds little is small after the next start, with the same
// content, also if an earlier try was cut off.
func TestFileShrinks(t *testing.T) {
	path := filepath.Join(t.TempDir(), "t.db")
	now := time.Unix(1_000_000, 0)
	open := func() *Table {
		t.Helper()
		tab, err := Open(path, Options{Now: func() time.Time { return now }})
		if err != nil {
			t.Fatal(err)
		}
		return tab
	}
	size := func() int64 {
		t.Helper()
		info, err := os.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		return info.Size()
	}
	key := func(i int) table.Key { return table.Key{Partition: fmt.Sprint("p", i), Sort: "s"} }
	tab := open()
	for i := range 400 {
		expires := now.Add(time.Hour)
		if i%100 == 0 {
			expires = now.Add(100 * time.Hour)
		}
		op := table.Op{Action: table.Put, Key: key(i), Set: table.Attrs{"v": table.Bytes(make([]byte, 60<<10))}, Expires: expires}
		if _, err := tab.Write(t.Context(), op); err != nil {
			t.Fatal(err)
		}
	}
	if err := tab.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	large := size()
	if large < 400*60<<10 {
		t.Fatalf("the file has %d bytes, want at least the size of its items", large)
	}
	tab = open() // the file is full, so Open does not shrink it
	if size() != large {
		t.Errorf("Open changed a full file from %d to %d bytes, want no change", large, size())
	}
	now = now.Add(2 * time.Hour)
	if n, err := tab.Sweep(t.Context(), now, 1000); n != 396 || err != nil {
		t.Fatalf("Sweep = %d, %v, want 396", n, err)
	}
	var before []table.Item
	for i := range 4 {
		it, err := tab.Get(t.Context(), key(i*100))
		if err != nil {
			t.Fatal(err)
		}
		before = append(before, it)
	}
	if err := tab.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path+".new", []byte("half a file"), 0o600); err != nil {
		t.Fatal(err)
	}
	tab = open()
	if small := size(); small > 1<<20 {
		t.Errorf("the file of %d bytes has %d now, want at most 1 MiB", large, small)
	}
	if left, _ := filepath.Glob(path + ".*"); len(left) > 0 {
		t.Errorf("temporary files left: %v", left)
	}
	for i, was := range before {
		if it, err := tab.Get(t.Context(), key(i*100)); err != nil || !reflect.DeepEqual(it, was) {
			t.Errorf("item %d: Get = %v, want the item unchanged", i, err)
		}
	}
	// It is the same table: it takes writes, is locked, knows what expires, and opens again.
	if _, err := Open(path, Options{LockTimeout: 10 * time.Millisecond}); err == nil {
		t.Error("a second Open succeeded, want the file locked")
	}
	now = now.Add(200 * time.Hour)
	if n, err := tab.Sweep(t.Context(), now, 1000); n != 4 || err != nil {
		t.Errorf("Sweep = %d, %v, want 4", n, err)
	}
	if _, err := tab.Write(t.Context(), table.Op{Action: table.Put, Key: key(1), Set: table.Attrs{"v": table.Number(7)}}); err != nil {
		t.Error(err)
	}
	if err := tab.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	tab = open()
	if it, err := tab.Get(t.Context(), key(1)); err != nil || it.Attrs["v"].Num() != 7 {
		t.Errorf("Get after reopening = %v, %v, want v = 7", it, err)
	}
	if err := tab.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
}
