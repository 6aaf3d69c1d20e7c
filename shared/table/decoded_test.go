package table

import (
	"reflect"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
	"time"
)

// Decoded caches small items that are read often, until the next garbage collection or until it is full. The test
// recognises a cache hit by two results sharing one Attrs map. It turns automatic collection off.
func TestDecoded(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	var d Decoded
	read := func(k Key, n int, padding string) Item {
		t.Helper()
		want := Item{Key: k, Attrs: Attrs{"n": Number(int64(n)), "p": String(padding)}, Expires: time.Unix(99, 0).UTC()}
		it, err := d.Item(k, string(AppendItem(nil, want.Attrs, want.Expires)))
		if err != nil || !reflect.DeepEqual(it, want) {
			t.Fatalf("Item = %v, %v, want %v", it, err, want)
		}
		return it
	}
	often := func(padding string) (it Item) {
		for range decodedAdmit {
			it = read(someKey, 0, padding)
		}
		return it
	}
	same := func(a, b Item) bool { return reflect.ValueOf(a.Attrs).Pointer() == reflect.ValueOf(b.Attrs).Pointer() }

	kept := often("")
	if !same(kept, read(Key{"another", "key"}, 0, "")) {
		t.Error("Item decoded a frequently read item again, want it cached")
	}
	read(someKey, 1, "") // it has changed
	if large := strings.Repeat("x", decodedItem); same(often(large), often(large)) {
		t.Error("Item cached an item over the size limit, want it decoded each time")
	}
	runtime.GC()
	if same(kept, read(someKey, 0, "")) {
		t.Error("an item is still cached after a garbage collection, want it dropped")
	}
	kept = often("")
	for n := range decodedBytes / (8 * decodedAttr) {
		d.misses.Store(decodedAdmit - 1)
		read(someKey, n+1, "")
	}
	if same(kept, read(someKey, 0, "")) {
		t.Error("an item is still cached after the cache overflowed, want it dropped")
	}
	for range 2 * decodedAdmit {
		if _, err := d.Item(someKey, "damaged"); err == nil {
			t.Fatal("Item of a damaged encoding succeeded, want an error")
		}
	}
}
