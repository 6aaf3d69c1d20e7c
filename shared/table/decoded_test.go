package table

import (
	"reflect"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
	"time"
)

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
		t.Error("an item that is read often is decoded again")
	}
	read(someKey, 1, "") // it has changed
	if large := strings.Repeat("x", decodedItem); same(often(large), often(large)) {
		t.Error("a large item is kept")
	}
	runtime.GC()
	if same(kept, read(someKey, 0, "")) {
		t.Error("an item outlives a collection while nobody reads")
	}
	kept = often("")
	for n := range decodedBytes / (8 * decodedAttr) {
		d.misses.Store(decodedAdmit - 1)
		read(someKey, n+1, "")
	}
	if same(kept, read(someKey, 0, "")) {
		t.Error("more is kept than the bound allows")
	}
	for range 2 * decodedAdmit {
		if _, err := d.Item(someKey, "damaged"); err == nil {
			t.Fatal("a damaged item is decoded")
		}
	}
}
