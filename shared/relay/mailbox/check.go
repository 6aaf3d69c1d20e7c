package mailbox

import (
	"maps"
	"slices"
	"strings"

	"blindpost/shared/relay/core"
	"blindpost/shared/table"
)

// This file checks a table's mailboxes for consistency. It changes nothing. The caller passes every item of the table
// to Visit, and then asks for the Faults.

// Check extends core.Check: it also verifies that each mailbox is consistent with its member item.
type Check struct {
	*core.Check
	queues map[string][]*entry // by mailbox id
}

// NewCheck begins a check.
func NewCheck() *Check { return &Check{core.NewCheck(), map[string][]*entry{}} }

// Visit collects an item. The items of one queue must come in the order of their keys.
func (c *Check) Visit(it table.Item) {
	mailboxID, ok := strings.CutPrefix(it.Key.Partition, queuePartition(""))
	if !ok {
		c.Check.Visit(it)
		return
	}
	e, err := entryFrom(it)
	if err != nil {
		c.Failf("mailbox %s: %v", mailboxID, err)
		return
	}
	e.firstHalf = isFirstHalf(it)
	e.frame = core.Frame{} // its content does not matter, and there may be much of it
	c.queues[mailboxID] = append(c.queues[mailboxID], e)
}

// Faults finishes the check, and describes each inconsistency. exact requires the counters to match exactly, which
// holds only if no entry has expired. records is as for core.Check.
func (c *Check) Faults(exact, records bool) []string {
	for _, m := range c.Members() {
		c.checkQueue(recipient{m}, exact)
	}
	for _, mailboxID := range slices.Sorted(maps.Keys(c.queues)) {
		if !c.Has(mailboxID) {
			c.Failf("mailbox %s with %d entries belongs to no member", mailboxID, len(c.queues[mailboxID]))
		}
	}
	c.Conns(c.checkDrain)
	return c.Check.Faults(records)
}

// checkDrain checks the saved progress of a connection's drain. m is nil if the connection has no member.
func (c *Check) checkDrain(x *core.Conn, m *core.Member) {
	switch d := x.Drain; {
	case d.AwaitedSeq > d.Posted:
		c.Failf("connection %s waits for number %d and has posted up to %d", x.ID, d.AwaitedSeq, d.Posted)
	case m == nil:
	case m.Conn == x.ID && m.Open() && isPaused(x):
		c.Failf("connection %s is open and waits for number %d", x.ID, d.AwaitedSeq)
	case x.MailboxID() == m.MailboxID && d.Posted > (recipient{m}).tail():
		c.Failf("connection %s has posted up to %d of %d", x.ID, d.Posted, recipient{m}.tail())
	}
}

// checkQueue checks that a member's entries are numbered in order, that no ephemeral entry has outlived its connection,
// that the counters match, and that no fence exceeds its sender's epoch.
func (c *Check) checkQueue(m recipient, exact bool) {
	name := m.Name()
	var stored, ephemeral, last int64
	for _, e := range c.queues[m.MailboxID] {
		if e.seq <= last || e.seq > m.tail() {
			c.Failf("%s has number %d after %d, the last that was given out is %d", name, e.seq, last, m.tail())
		}
		last = e.seq
		switch {
		case e.notice || e.firstHalf: // the count of notices is not checked, and a split frame counts by its second half
			continue
		case !e.isEphemeral():
			stored++
			continue
		}
		ephemeral++
		switch {
		case e.epoch < 1 || e.epoch > m.Epoch:
			c.Failf("%s has an entry of epoch %d in epoch %d", name, e.epoch, m.Epoch)
		case m.Open() && e.conn != m.Conn:
			c.Failf("%s is open and has an entry for an earlier connection", name)
		case m.isOffline():
			c.Failf("%s is offline and has an entry for a connection", name)
		}
	}
	if m.storedCount() < stored || m.ephemeralCount() < ephemeral || (exact && (m.storedCount() != stored || m.ephemeralCount() != ephemeral)) {
		c.Failf("%s counts %d stored and %d transient entries, there are %d and %d", name, m.storedCount(), m.ephemeralCount(), stored, ephemeral)
	}
	for mailboxID, epoch := range m.fences() {
		if at, ok := c.Epoch(mailboxID); ok && epoch > at {
			c.Failf("%s has a fence at epoch %d for a sender in epoch %d", name, epoch, at)
		}
	}
}
