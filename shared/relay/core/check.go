package core

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"blindpost/shared/gateway"
	"blindpost/shared/table"
)

// Check verifies that the stored groups, members and connections are consistent. The caller passes every item of
// the table to Visit, while no handler runs, and then calls Faults. Nothing is written. Package mailbox adds checks
// of the stored messages.
type Check struct {
	members map[string]*Member    // by mailbox id
	roots   map[string]table.Item // the root items, by group
	removed map[string]bool       // by mailbox id; true while the removal is unfinished
	conns   map[gateway.Conn]*Conn
	faults  []string
}

// Checker checks the items of one protocol. Visit is called for every item. Finish then reports
// problems to the core's Check, which has seen the same items.
type Checker interface {
	Visit(it table.Item)
	Finish(c *Check)
}

// NewCheck begins a check.
func NewCheck() *Check {
	return &Check{
		members: map[string]*Member{}, roots: map[string]table.Item{}, removed: map[string]bool{}, conns: map[gateway.Conn]*Conn{},
	}
}

// Failf records an inconsistency.
func (c *Check) Failf(format string, args ...any) {
	c.faults = append(c.faults, fmt.Sprintf(format, args...))
}

// Visit takes an item. It ignores those that are not the core's.
func (c *Check) Visit(it table.Item) {
	if group, ok := strings.CutPrefix(it.Key.Partition, GroupPrefix); ok {
		c.visitGroup(group, it)
	}
	if id, ok := strings.CutPrefix(it.Key.Partition, ConnPartition); ok {
		c.conns[gateway.Conn(id)] = connFrom(gateway.Conn(id), it)
	}
}

func (c *Check) visitGroup(group string, it table.Item) {
	switch {
	case strings.HasPrefix(it.Key.Sort, memberSort):
		m := memberFrom(group, it)
		if c.members[m.MailboxID] != nil {
			c.Failf("two members have the mailbox %s", m.MailboxID)
		}
		c.members[m.MailboxID] = m
	case it.Key == rootItem(group):
		c.roots[group] = it
	case isRemoval(it.Key):
		c.removed[it.Attrs[attrMailboxID].Str()] = !isAnnounced(it)
	}
}

// Members are the members that were found, in the order of their mailbox ids.
func (c *Check) Members() []*Member {
	all := slices.Collect(maps.Values(c.members))
	slices.SortFunc(all, func(a, b *Member) int { return cmp.Compare(a.MailboxID, b.MailboxID) })
	return all
}

// Has reports whether a mailbox belongs to a member, or to one that is being removed.
func (c *Check) Has(mailboxID string) bool {
	return c.members[mailboxID] != nil || c.removed[mailboxID]
}

// Epoch is how many connections the owner of a mailbox has had; false if there is none.
func (c *Check) Epoch(mailboxID string) (int64, bool) {
	m := c.members[mailboxID]
	if m == nil {
		return 0, false
	}
	return m.Epoch, true
}

// Conns calls visit for each connection that was found, with its member, or nil if the member does not exist.
func (c *Check) Conns(visit func(*Conn, *Member)) {
	for _, id := range slices.Sorted(maps.Keys(c.conns)) {
		visit(c.conns[id], c.members[c.conns[id].mailboxID])
	}
}

// Faults finishes the check, and returns one sentence for each inconsistency. records says that the connection
// records were among the items. They may be in another table; see [ConnPartition].
func (c *Check) Faults(records bool) []string {
	for _, m := range c.Members() {
		c.checkMember(m)
		if records && m.hasConn() && !isRecordOf(c.conns[m.Conn], m) {
			c.Failf("%s points to connection %q, whose record is missing or does not match", m.Name(), m.Conn)
		}
	}
	c.Conns(c.checkConn)
	return c.faults
}

// isRecordOf reports whether x, which may be nil, is the record of m's latest join.
func isRecordOf(x *Conn, m *Member) bool {
	return x != nil && x.Group == m.Group && x.Member == m.Key && x.mailboxID == m.MailboxID && x.Epoch == m.Epoch
}

func (c *Check) checkMember(m *Member) {
	root := c.roots[m.Group]
	switch {
	case m.MailboxID == "" || m.Role == "" || m.Generation == "":
		c.Failf("%s lacks mailbox id, role or generation", m.Name())
	case root.Attrs[AttrGeneration].Str() != m.Generation:
		c.Failf("%s is of a generation that has no root", m.Name())
	case m.hasConn() != (m.connState == connDraining || m.connState == connOpen):
		c.Failf("%s has connection %q in state %d", m.Name(), m.Conn, m.connState)
	}
}

// checkConn checks the record x against its member m, which is nil if it does not exist. A record may be of an
// earlier epoch than its member, because a replaced connection keeps its record until it ends.
func (c *Check) checkConn(x *Conn, m *Member) {
	switch {
	case x.Joined() != (x.Member != "" && x.mailboxID != "" && x.Role != "" && x.Epoch > 0):
		c.Failf("connection %s has joined only in part", x.ID)
	case m == nil:
	case x.Epoch > m.Epoch || (x.Epoch == m.Epoch && m.hasConn() && m.Conn != x.ID):
		c.Failf("connection %s has epoch %d, its member %d with %q", x.ID, x.Epoch, m.Epoch, m.Conn)
	}
}
