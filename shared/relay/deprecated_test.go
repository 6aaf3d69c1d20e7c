package relay_test

import (
	"fmt"
	"net/netip"
	"testing"

	"blindpost/shared/relay"
	"blindpost/shared/table"
)

// The other tests of this package call the deprecated methods.
func TestDeprecatedFunctions(t *testing.T) {
	ip := netip.MustParseAddr("192.0.2.1")
	one := table.Number(1)
	member := table.Key{Partition: "g/d/a", Sort: "m/k"}
	want(t, "IfAttr", relay.IfAttr("n", one), table.IfEqual("x.n", one))
	want(t, "IfNoAttr", relay.IfNoAttr("n"), table.IfNone("x.n"))
	want(t, "IfState", relay.IfState("s"), table.IfEqual("st", table.String("s")))
	want(t, "StillCurrent", relay.StillCurrent(&relay.Conn{Group: "d/a", Member: "k"}).Key, member)
	want(t, "UpdateOp", relay.UpdateOp("d/a", "k", relay.MemberChange{}).Key, member)
	want(t, "SplitRules", relay.SplitRules("a=1,,b=2"), []string{"a=1", "b=2"})
	want(t, "AddressKey", relay.AddressKey(ip), "192.0.2.1")
	want(t, "AddressCounter", relay.AddressCounter(ip).Partition, "ip/192.0.2.1")
	want(t, "NoRoom", []bool{relay.NoRoom(fmt.Errorf("x: %w", table.ErrFull)), relay.NoRoom(table.ErrBusy)}, []bool{true, false})
	check := relay.NewCheck()
	check.Visit(table.Item{Key: member, Attrs: table.Attrs{}})
	want(t, "NewCheck", check.Faults(false), []string{"d/a k lacks lane, role or generation"})
}
