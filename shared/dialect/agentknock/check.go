package agentknock

import (
	"maps"
	"slices"
	"strings"
	"time"

	"blindpost/shared/relay/core"
	"blindpost/shared/table"
)

// This file is the dialect's part of the consistency check, which scans the whole table. Visit collects the items, and Finish
// compares them.

// check verifies that the counters, exchanges and payloads of devices are consistent. Counters may
// be too high; see the package comment.
type check struct {
	now       time.Time
	counters  map[table.Key]usage
	exchanges map[table.Key]*exchangeRecord // the live ones
	entries   map[table.Key]indexEntry      // the live ones
	payloads  map[table.Key]int64           // their sizes
}

// NewChecker begins a check of this protocol's items.
func (d *Dialect) NewChecker() core.Checker {
	return &check{
		// Ignore exchanges that expire during the scan, because only some of their items may be seen.
		now:      d.deps.Now().Add(time.Second),
		counters: map[table.Key]usage{}, exchanges: map[table.Key]*exchangeRecord{}, entries: map[table.Key]indexEntry{}, payloads: map[table.Key]int64{},
	}
}

func (c *check) Visit(it table.Item) {
	switch sort := it.Key.Sort; {
	case !strings.HasPrefix(it.Key.Partition, devicePartition):
	case sort == countersSort || strings.HasPrefix(sort, clientSort):
		c.counters[it.Key] = usageFrom(it.Attrs)
	case strings.HasPrefix(sort, payloadSort):
		c.payloads[it.Key] = int64(len(it.Attrs[payloadBody].Raw()))
	case strings.HasPrefix(sort, openSort):
		if e := indexEntryFrom(it); e.live(c.now) {
			c.entries[it.Key] = e
		}
	case strings.HasPrefix(sort, exchangeSort):
		if x := exchangeRecordFrom(strings.TrimPrefix(sort, exchangeSort), it.Attrs); x.Live() && c.now.Before(x.Deadline) {
			c.exchanges[it.Key] = x
		}
	}
}

// Finish reports the inconsistencies, ignoring the leftovers of deleted devices. Its messages
// contain no counts, so they stay the same while a device is active.
func (c *check) Finish(all *core.Check) {
	devices := map[string]deviceKeys{}
	faults := map[string]bool{}
	fail := func(k table.Key, what string) {
		if keys, ok := devices[k.Partition]; ok {
			faults[core.ShortGroup(keys.group())+" "+what] = true
		}
	}
	held := map[table.Key][]indexEntry{} // by the item that counts them
	for _, m := range all.Members() {
		if keys := keysOf(m); keys.group() == m.Group {
			devices[keys.partition()] = keys
			held[keys.key(countersSort)] = nil
		}
	}
	// Each index entry must match its exchange.
	for k, e := range c.entries {
		keys := devices[k.Partition]
		for _, counter := range []table.Key{keys.key(countersSort), keys.clientKey(e.client)} {
			held[counter] = append(held[counter], e)
		}
		if x := c.exchanges[keys.exchangeKey(e.id)]; x == nil || x.Seq != e.seq() || x.bytes() != e.bytes {
			fail(k, "lists an open exchange that is not stored as listed")
		}
		if e.seq() > c.counters[keys.key(countersSort)].Seq {
			fail(k, "has an exchange with a number that was never assigned")
		}
	}
	// The counters of each device and client must cover at least their index entries.
	for k, entries := range held {
		if u, ok := c.counters[k]; !ok || u.Open < int64(len(entries)) || u.Bytes < totals(entries).Bytes {
			fail(k, "counts less than is stored, in item "+k.Sort[:min(len(k.Sort), 10)])
		}
	}
	// Each live exchange must have its index entry and its payloads.
	for k, x := range c.exchanges {
		keys := devices[k.Partition]
		if c.entries[keys.openKey(x.Seq)].id != x.ID {
			fail(k, "has an open exchange that is not listed")
		}
		for kind, size := range x.Sizes {
			if c.payloads[keys.payloadKey(x.ID, kind)] != size {
				fail(k, "lacks the payload of a "+string(kind))
			}
		}
	}
	for _, f := range slices.Sorted(maps.Keys(faults)) {
		all.Failf("%s", f)
	}
}
