package gateway

import (
	"net/netip"
	"testing"
)

func TestSubscriberAndSite(t *testing.T) {
	for _, c := range []struct{ ip, subscriber, site string }{
		{"192.0.2.1", "192.0.2.1/32", "invalid Prefix"},
		{"::ffff:192.0.2.1%eth0", "192.0.2.1/32", "invalid Prefix"},
		{"2001:db8:1:2::1", "2001:db8:1:2::/64", "2001:db8:1::/48"},
		{"2001:db8:1:3:ffff::", "2001:db8:1:3::/64", "2001:db8:1::/48"},
		{"fe80::1%eth0", "fe80::/64", "fe80::/48"},
		// Otherwise all clients of a NAT64 translator would count as one.
		{"64:ff9b::192.0.2.1", "192.0.2.1/32", "invalid Prefix"},
		{"64:ff9b::192.0.2.2", "192.0.2.2/32", "invalid Prefix"},
		{"64:ff9b:1:fffe::192.0.2.2", "192.0.2.2/32", "invalid Prefix"},
		{"64:ff9b:2::192.0.2.2", "64:ff9b:2::/64", "64:ff9b:2::/48"},
		{"2002:c000:204:9::1", "192.0.2.4/32", "invalid Prefix"},
		// The same holds for a Teredo server. This is 192.0.2.45, the example of RFC 4380.
		{"2001:0:4136:e378:8000:63bf:3fff:fdd2", "192.0.2.45/32", "invalid Prefix"},
	} {
		a := netip.MustParseAddr(c.ip)
		if got := Subscriber(a).String(); got != c.subscriber {
			t.Errorf("%s belongs to %s, want %s", c.ip, got, c.subscriber)
		}
		if got := Site(a).String(); got != c.site {
			t.Errorf("%s is of the site %s, want %s", c.ip, got, c.site)
		}
	}
	if p := Subscriber(netip.Addr{}); p.IsValid() {
		t.Errorf("Subscriber(zero Addr) = %s, want an invalid prefix", p)
	}
}
