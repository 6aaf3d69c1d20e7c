package certs

import (
	"net"
	"net/netip"
	"testing"
)

// connectionTo is a connection that has arrived at an address.
type connectionTo struct {
	net.Conn
	address string
}

func (c connectionTo) LocalAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.MustParseAddrPort(c.address))
}

// A client that dials an IP address sends no server name, so the connection's local address selects the certificate. An
// ACME authority asks for the same certificate by the address's reverse DNS name.
func TestAnAddressIsFoundWithoutItsName(t *testing.T) {
	a := &acmeCertificates{domains: []*domain{{name: "relay.example"}}}
	if d := a.findUnnamed(nil); d != nil {
		t.Errorf("a client without a name gets the certificate of %s", d.name)
	}
	for _, name := range []string{"2001:db8::1f", "192.0.2.1", "192.0.2.2"} {
		a.domains = append(a.domains, &domain{name: name, ip: netip.MustParseAddr(name)})
	}
	for local, want := range map[string]string{
		"192.0.2.2:443":          "192.0.2.2",
		"[::ffff:192.0.2.2]:443": "192.0.2.2",
		"10.0.0.5:443":           "192.0.2.1", // behind NAT
		"[fd00::5]:443":          "2001:db8::1f",
	} {
		if d := a.findUnnamed(connectionTo{address: local}); d == nil || d.name != want {
			t.Errorf("findUnnamed for the local address %s = %+v, want %s", local, d, want)
		}
	}
	for name, want := range map[string]string{
		"1.2.0.192.in-addr.arpa": "192.0.2.1",
		"F.1.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.8.B.D.0.1.0.0.2.ip6.arpa.": "2001:db8::1f",
	} {
		if d := a.find(name); d == nil || d.name != want {
			t.Errorf("find(%s) = %+v, want %s", name, d, want)
		}
	}
}
