package core

import (
	"testing"
	"time"

	"blindpost/shared/table"
)

func TestTokenComesAndGoesWithItsTime(t *testing.T) {
	r := bare(&Env{}, Limits{})
	ctx := t.Context()
	after := func(op table.Op) *Member {
		r.Table.Write(ctx, op)
		m, _ := r.Members.Get(ctx, "g", "k")
		return m
	}
	m := after(r.Members.CreateOp("g", "k", NewMember{Token: "a", TokenAt: noon, Platform: 1}))
	same(t, "created", m.TokenAt, noon)
	same(t, "as the operator sees it", m.Peer(), Peer{ID: "k", Seen: noon, Push: "ios"})
	same(t, "changed", after(UpdateOp("g", "k", MemberChange{Token: new("b"), TokenAt: noon.Add(time.Hour)})).TokenAt, noon.Add(time.Hour))
	same(t, "removed", after(UpdateOp("g", "k", MemberChange{Token: new("")})).Token, "")
}

func TestMembersThatWereReadAheadServeOnce(t *testing.T) {
	r := bare(&Env{}, Limits{})
	c := &Conn{Group: "g", prefetched: &prefetchedMembers{"to", []table.Item{{}, {Attrs: table.Attrs{}}}}}
	finds := func(key string) bool { _, other, _ := r.Members.SelfAnd(t.Context(), c, key); return other != nil }
	same(t, "found", []bool{finds("another"), finds("to"), finds("to")}, []bool{false, true, false})
}
