// Package version lets a reader find out with one atomic load that an item has not changed since it
// was read. It works for tables that only this process writes.
//
// The reader takes a [Stamp] before it reads. The table bumps the item's counter before a change
// becomes visible, and gives out no current stamp from then until it is visible. So while a stamp is
// current, reading the item again would return the same, unless it has expired.
package version

import (
	"hash/maphash"
	"sync/atomic"
)

// Counters count the changes of a table's items. Items share counters, which only costs a reader
// another read. There are enough that a thousand writes of other items outdate only one stamp in sixteen. The zero
// value is ready for use.
type Counters struct{ of [1 << 14]atomic.Uint64 }

var seed = maphash.MakeSeed()

func (c *Counters) counter(hash uint64) *atomic.Uint64 { return &c.of[hash%uint64(len(c.of))] }

// Bump outdates the stamps of a key.
func (c *Counters) Bump(key string) { c.counter(maphash.String(seed, key)).Add(1) }

// Stamp returns a stamp that is current until the next Bump of the key.
func (c *Counters) Stamp(key string) Stamp {
	counter := c.counter(maphash.String(seed, key))
	return Stamp{counter, counter.Load()}
}

// Stamp is the version of an item at one moment. The zero Stamp is never current.
type Stamp struct {
	counter *atomic.Uint64
	value   uint64
}

// Current reports that the item has not been written since the stamp was taken.
func (s Stamp) Current() bool { return s.counter != nil && s.counter.Load() == s.value }

// Source is a table that gives out stamps.
type Source interface {
	// Stamp returns the zero Stamp unless outer is the receiver itself. A type that embeds a Source
	// inherits this method, but may keep its items under other keys, or elsewhere.
	Stamp(outer any, partition, sort string) Stamp
}

// Of returns the stamp of an item, or the zero Stamp if the table is no Source.
func Of(table any, partition, sort string) Stamp {
	if s, ok := table.(Source); ok {
		return s.Stamp(table, partition, sort)
	}
	return Stamp{}
}
