package core

import (
	"net/netip"
	"testing"
)

func TestEndedConnectionLeavesNothingInMemory(t *testing.T) {
	conns := bare(&Env{}, Limits{}).Conns
	c := &Conn{ID: "c"}
	conns.state.opened(c.ID, netip.IPv6Loopback())
	conns.TakeMessageOf(t.Context(), c, 1)
	conns.deleteRecord(t.Context(), c.ID)
	fresh, _ := conns.TakeMessageOf(t.Context(), c, 1)
	same(t, "left", []any{len(conns.state.(*localConns).addresses), fresh}, []any{0, true})
}
