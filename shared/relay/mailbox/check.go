package mailbox

import (
	"maps"
	"slices"
	"strings"

	"blindpost/shared/internal/core"
	"blindpost/shared/table"
)

// Check is core.Check, and looks whether the mailboxes agree with their members.
type Check struct {
	*core.Check
	lanes map[string][]*entry
}

// NewCheck begins a check.
func NewCheck() *Check { return &Check{core.NewCheck(), map[string][]*entry{}} }

// Visit takes an item.
func (c *Check) Visit(it table.Item) {
	lane, ok := strings.CutPrefix(it.Key.Partition, lanePartition(""))
	if !ok {
		c.Check.Visit(it)
		return
	}
	e, err := entryFrom(it)
	if err != nil {
		c.Failf("lane %s: %v", lane, err)
		return
	}
	e.first = it.Attrs[entFirst].Num() == 1
	e.frame = core.Frame{} // its content does not matter, and there may be much of it
	c.lanes[lane] = append(c.lanes[lane], e)
}

// Faults finishes the check. exact says that nothing has expired that counters include; records is
// as for core.Check.
func (c *Check) Faults(exact, records bool) []string {
	for _, m := range c.Members() {
		c.lane(box{m}, exact)
	}
	for _, lane := range slices.Sorted(maps.Keys(c.lanes)) {
		if !c.Has(lane) {
			c.Failf("lane %s with %d entries belongs to no member", lane, len(c.lanes[lane]))
		}
	}
	c.Conns(func(x *core.Conn, m *core.Member) {
		switch d := x.Drain; {
		case d.Paused > d.Posted:
			c.Failf("connection %s waits for number %d and has posted up to %d", x.ID, d.Paused, d.Posted)
		case m == nil:
		case m.Conn == x.ID && m.Open() && d.Paused != 0:
			c.Failf("connection %s is open and waits for number %d", x.ID, d.Paused)
		case x.Lane() == m.Lane && d.Posted > (box{m}).tail():
			c.Failf("connection %s has posted up to %d of %d", x.ID, d.Posted, box{m}.tail())
		}
	})
	return c.Check.Faults(records)
}

func (c *Check) lane(m box, exact bool) {
	name := m.Name()
	var stored, transient, last int64
	for _, e := range c.lanes[m.Lane] {
		if e.seq <= last || e.seq > m.tail() {
			c.Failf("%s has number %d after %d, the last that was given out is %d", name, e.seq, last, m.tail())
		}
		last = e.seq
		switch {
		case e.owed || e.first: // no counter counts it, or its second half counts
			continue
		case e.conn == "":
			stored++
			continue
		}
		transient++
		switch {
		case e.epoch < 1 || e.epoch > m.Epoch:
			c.Failf("%s has an entry of epoch %d in epoch %d", name, e.epoch, m.Epoch)
		case m.Open() && e.conn != m.Conn:
			c.Failf("%s is open and has an entry for a connection of before", name)
		case m.Conn == "":
			c.Failf("%s is offline and has an entry for a connection", name)
		}
	}
	if m.stored() < stored || m.transient() < transient || exact && (m.stored() != stored || m.transient() != transient) {
		c.Failf("%s counts %d stored and %d transient entries, there are %d and %d", name, m.stored(), m.transient(), stored, transient)
	}
	for lane, epoch := range m.fences() {
		if at, ok := c.Epoch(lane); ok && epoch > at {
			c.Failf("%s has a fence at epoch %d for a sender in epoch %d", name, epoch, at)
		}
	}
}
