package table

import (
	"sync"
	"sync/atomic"
	"weak"
)

// Decoded caches frequently read items in decoded form. The cache key is the encoding itself, so an
// entry can never be stale. Readers share the attributes, and must not change them.
//
// The cache is held by a weak pointer, so the garbage collector frees it when nobody reads, and an
// idle relay pays nothing. The zero value is ready to use. A nil *Decoded caches and shares
// nothing.
type Decoded struct {
	items  atomic.Pointer[weak.Pointer[decodedItems]]
	misses atomic.Uint32
}

type decodedItems struct {
	of   sync.Map // encoding to Item
	size atomic.Int64
}

const (
	// decodedBytes is the approximate memory limit. When it is reached, the whole cache is dropped
	// and fills again.
	decodedBytes = 8 << 20
	// decodedAttr is the approximate size of an attribute in a map.
	decodedAttr = 128
	// decodedItem is the longest encoding that is kept.
	decodedItem = 2 << 10
	// decodedAdmit is how many misses lead to one insertion: most items change before they are read
	// again. It is prime, so that it does not always fall on the same read in a handler.
	decodedAdmit = 31
)

// Item is like [DecodeItemString], but uses the cache.
func (d *Decoded) Item(k Key, enc string) (Item, error) {
	if d == nil || len(enc) > decodedItem {
		return DecodeItemString(k, enc)
	}
	var items *decodedItems
	if p := d.items.Load(); p != nil {
		items = p.Value()
	}
	if items != nil {
		if kept, ok := items.of.Load(enc); ok {
			it := kept.(Item)
			it.Key = k
			return it, nil
		}
	}
	it, err := DecodeItemString(k, enc)
	if err != nil || d.misses.Add(1)%decodedAdmit != 0 {
		return it, err
	}
	if items == nil || items.size.Add(int64(2*len(enc)+decodedAttr*max(8, len(it.Attrs)))) > decodedBytes {
		items = new(decodedItems)
		d.items.Store(new(weak.Make(items)))
	}
	items.of.Store(enc, Item{Attrs: it.Attrs, Expires: it.Expires})
	return it, nil
}
