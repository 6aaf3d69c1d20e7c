package gateway

import (
	"net/netip"
	"strings"
)

// ParseAddr parses an address with or without a port, in the forms that proxies write, to the form
// in which addresses are compared: a mapped IPv4 address becomes IPv4, and a zone, which means
// nothing on another machine, is dropped. The zero Addr means that s is not an address.
func ParseAddr(s string) netip.Addr {
	s = strings.TrimSpace(s)
	if ap, err := netip.ParseAddrPort(s); err == nil {
		return ap.Addr().Unmap().WithZone("")
	}
	a, _ := netip.ParseAddr(strings.TrimSuffix(strings.TrimPrefix(s, "["), "]"))
	return a.Unmap().WithZone("")
}

// Prefixes of IPv6 addresses that stand for one IPv4 address each.
var (
	nat64      = netip.MustParsePrefix("64:ff9b::/96")   // RFC 6052
	localNAT64 = netip.MustParsePrefix("64:ff9b:1::/48") // RFC 8215; translators use /96 of it
	sixToFour  = netip.MustParsePrefix("2002::/16")      // RFC 3056: the 32 bits after it
	teredo     = netip.MustParsePrefix("2001::/32")      // RFC 4380: the last 32 bits, inverted
)

// Subscriber returns the network that rate limits count as one peer: an IPv4 address, or the /64 of
// an IPv6 address, because one subscriber has 2^64 addresses. An IPv6 address that embeds an IPv4
// address counts as that address. Otherwise all clients behind one translator would share a limit.
func Subscriber(a netip.Addr) netip.Prefix {
	a = embedded(a.Unmap().WithZone(""))
	if a.Is6() {
		return network(a, 64)
	}
	return network(a, 32)
}

// Site returns the /48 of an IPv6 address, which is the largest allocation for one site and holds
// 65,536 subscribers. It returns the zero Prefix for an IPv4 address.
func Site(a netip.Addr) netip.Prefix {
	a = embedded(a.Unmap().WithZone(""))
	if !a.Is6() {
		return netip.Prefix{}
	}
	return network(a, 48)
}

func network(a netip.Addr, bits int) netip.Prefix {
	p, _ := a.Prefix(bits) // fails only for the zero Addr, and is then the zero Prefix
	return p
}

// embedded returns the IPv4 address inside a NAT64, 6to4 or Teredo address, and any other address unchanged.
func embedded(a netip.Addr) netip.Addr {
	if !a.Is6() {
		return a
	}
	b := a.As16()
	switch {
	case nat64.Contains(a), localNAT64.Contains(a):
		return netip.AddrFrom4([4]byte(b[12:]))
	case sixToFour.Contains(a):
		return netip.AddrFrom4([4]byte(b[2:6]))
	case teredo.Contains(a):
		return netip.AddrFrom4([4]byte{^b[12], ^b[13], ^b[14], ^b[15]})
	}
	return a
}
