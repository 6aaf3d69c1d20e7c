package agentknock

import (
	"maps"
	"slices"
	"strings"
	"time"

	"blindpost/shared/internal/core"
	"blindpost/shared/table"
)

// check looks whether the counters, exchanges and payloads of devices agree. Counters may be too
// high, see the package comment.
type check struct {
	now       time.Time
	counters  map[table.Key]usage
	exchanges map[table.Key]*record // the live ones
	entries   map[table.Key]entry   // the live ones
	payloads  map[table.Key]int64   // their sizes
}

var _ core.Checked = (*Dialect)(nil)

// NewChecker implements core.Checked.
func (d *Dialect) NewChecker() core.Checker {
	return &check{
		// What expires while the items are read may be there in part.
		now:      d.core.Now().Add(time.Second),
		counters: map[table.Key]usage{}, exchanges: map[table.Key]*record{}, entries: map[table.Key]entry{}, payloads: map[table.Key]int64{},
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
		if e := entryFrom(it); e.live(c.now) {
			c.entries[it.Key] = e
		}
	case strings.HasPrefix(sort, exchangeSort):
		if x := recordFrom(strings.TrimPrefix(sort, exchangeSort), it.Attrs); x.Live() && c.now.Before(x.Deadline) {
			c.exchanges[it.Key] = x
		}
	}
}

// Finish ignores what is left of deleted devices. Its sentences hold no counts, so a fault reads the
// same while the device is at work.
func (c *check) Finish(all *core.Check) {
	devices, faults := map[string]deviceKeys{}, map[string]bool{}
	fail := func(k table.Key, what string) {
		if h, ok := devices[k.Partition]; ok {
			faults[core.ShortGroup(h.group())+" "+what] = true
		}
	}
	held := map[table.Key][]entry{} // by the item that counts them
	for _, m := range all.Members() {
		if h := (deviceKeys{deviceOf(m.Group), m.Generation}); h.group() == m.Group {
			devices[h.partition()], held[h.key(countersSort)] = h, nil
		}
	}
	for k, e := range c.entries {
		h := devices[k.Partition]
		for _, counter := range []table.Key{h.key(countersSort), h.clientKey(e.client)} {
			held[counter] = append(held[counter], e)
		}
		if x := c.exchanges[h.exchangeKey(e.id)]; x == nil || x.Seq != e.seq() || x.bytes() != e.bytes {
			fail(k, "lists an open exchange that is not stored as listed")
		}
		if e.seq() > c.counters[h.key(countersSort)].Seq {
			fail(k, "has an exchange with a number that was not given out")
		}
	}
	for k, entries := range held {
		if u, ok := c.counters[k]; !ok || u.Open < int64(len(entries)) || u.Bytes < totals(entries).Bytes {
			fail(k, "counts less than is stored, in item "+k.Sort[:min(len(k.Sort), 10)])
		}
	}
	for k, x := range c.exchanges {
		h := devices[k.Partition]
		if c.entries[h.openKey(x.Seq)].id != x.ID {
			fail(k, "has an open exchange that is not listed")
		}
		for kind, size := range x.Sizes {
			if c.payloads[h.payloadKey(x.ID, kind)] != size {
				fail(k, "lacks the payload of a "+string(kind))
			}
		}
	}
	for _, f := range slices.Sorted(maps.Keys(faults)) {
		all.Failf("%s", f)
	}
}
