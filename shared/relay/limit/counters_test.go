package limit

import (
	"net/netip"
	"testing"

	"blindpost/shared/table"
)

func TestAddressKey(t *testing.T) {
	for _, c := range []struct{ ip, want string }{
		{"192.0.2.1", "192.0.2.1"},
		{"::ffff:192.0.2.1", "192.0.2.1"},
		{"::ffff:192.0.2.1%eth0", "192.0.2.1"},
		{"2001:db8:1:2::1", "2001:db8:1:2::/64"},
		{"2001:db8:1:2:ffff:ffff:ffff:ffff", "2001:db8:1:2::/64"},
		{"2001:db8:1:3::1", "2001:db8:1:3::/64"},
		{"fe80::1%eth0", "fe80::/64"},
		{"fe80::1%another zone", "fe80::/64"},
		{"::1", "::/64"},
	} {
		key := AddressKey(netip.MustParseAddr(c.ip))
		if key != c.want {
			t.Errorf("AddressKey(%s) = %q, want %q", c.ip, key, c.want)
		}
		if err := (table.Key{Partition: Partition + key, Sort: "n"}).Validate(); err != nil {
			t.Errorf("the table key for %s is invalid: %v", c.ip, err)
		}
	}
	// All connections without an IP address share one counter.
	if err := (table.Key{Partition: Partition + AddressKey(netip.Addr{}), Sort: "n"}).Validate(); err != nil {
		t.Errorf("the table key for the zero address is invalid: %v", err)
	}
}
