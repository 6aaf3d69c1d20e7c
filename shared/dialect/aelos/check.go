package aelos

import (
	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
	"blindpost/shared/table"
)

// check is this dialect's part of the consistency check of stored data. It verifies that each roster has no tag or
// connection twice, and agrees with the connection records.
type check struct {
	d       *Dialect
	rosters []table.Item
}

// NewChecker begins a check of this protocol's items.
func (d *Dialect) NewChecker() core.Checker { return &check{d: d} }

// Visit collects the rosters among the items of the table.
func (c *check) Visit(it table.Item) {
	if _, ok := c.d.GroupOf(it); ok {
		c.rosters = append(c.rosters, it)
	}
}

// Finish compares the collected rosters with the connection records, and reports each fault to all.
func (c *check) Finish(all *core.Check) {
	records := map[gateway.Conn]session{}
	all.Conns(func(x *core.Conn, _ *core.Member) {
		if sess, ok := sessionOf(x); ok {
			records[x.ID] = sess
		}
	})
	for _, it := range c.rosters {
		boat := core.ShortGroup(it.Key.Partition)
		r, err := decodeRoster(it.Key.Partition, it)
		if err != nil {
			all.Failf("%s has a roster that cannot be read", boat)
			continue
		}
		known := func(conn gateway.Conn, role string) {
			if sess := records[conn]; sess.group != r.group || sess.role != role {
				all.Failf("%s has connection %q as a %s, but the connection's record does not match", boat, conn, role)
			}
		}
		if r.Boat != nil {
			known(r.Boat.Conn, roleBoat)
		}
		for i := range r.Viewers {
			v := &r.Viewers[i]
			known(v.Conn, roleViewer)
			if r.byTag(v.Tag) != v || r.byConn(v.Conn) != v {
				all.Failf("%s has two viewers that share one tag or one connection", boat)
			}
		}
	}
}
