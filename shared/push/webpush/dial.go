package webpush

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// fallbackDelay is the head start that an address gets before the next is dialed in parallel, as in
// net.Dialer.
const fallbackDelay = 300 * time.Millisecond

// dial connects to a browser's push service only at a public address. It dials the address that it
// has checked, so DNS rebinding has no effect. Any other host was chosen by the operator: it is
// either listed or the proxy.
func (s *Sender) dial(ctx context.Context, network, address string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(strings.ToLower(address))
	if err != nil {
		return nil, err
	}
	if s.listed(host, port) || !isBrowserHost(host, port) {
		return s.o.Dial(ctx, network, address)
	}
	addresses, err := s.o.Lookup(ctx, host)
	if err != nil {
		return nil, err
	}
	var targets []string
	for _, a := range alternateFamilies(addresses) {
		if isPublic(a) {
			targets = append(targets, net.JoinHostPort(a.Unmap().String(), port))
		}
	}
	if len(targets) == 0 {
		return nil, errPrivate
	}
	return s.dialFirst(ctx, network, targets)
}

// alternateFamilies keeps the first address first, and lets IPv6 and IPv4 take turns from there.
func alternateFamilies(addresses []netip.Addr) []netip.Addr {
	var preferred, other, all []netip.Addr
	for _, a := range addresses {
		if a.Unmap().Is4() == addresses[0].Unmap().Is4() {
			preferred = append(preferred, a)
		} else {
			other = append(other, a)
		}
	}
	n := min(len(preferred), len(other))
	for i := range n {
		all = append(all, preferred[i], other[i])
	}
	return slices.Concat(all, preferred[n:], other[n:])
}

// dialFirst returns the first connection that succeeds (Happy Eyeballs, RFC 8305). net.Dialer does
// that only for a name, which it would resolve again.
func (s *Sender) dialFirst(ctx context.Context, network string, targets []string) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		conn net.Conn
		err  error
	}
	results := make(chan result)
	done := make(chan struct{})
	defer close(done)
	// Each round starts the next dial, and waits for a result or for fallbackDelay.
	for started, failed := 0, 0; ; {
		var fallback <-chan time.Time
		if started < len(targets) {
			go func(target string) {
				conn, err := s.o.Dial(ctx, network, target)
				select {
				case results <- result{conn, err}:
				case <-done:
					if err == nil {
						_ = conn.Close()
					}
				}
			}(targets[started])
			started++
			fallback = time.After(fallbackDelay)
		}
		select {
		case <-fallback:
		case r := <-results:
			failed++
			if r.err == nil || failed == len(targets) {
				return r.conn, r.err
			}
		}
	}
}

// notPublic are the ranges that netip counts as global unicast and not private, although they are local.
var notPublic = []netip.Prefix{
	netip.MustParsePrefix("0.0.0.0/8"), netip.MustParsePrefix("100.64.0.0/10"), netip.MustParsePrefix("192.0.0.0/24"),
	netip.MustParsePrefix("198.18.0.0/15"), netip.MustParsePrefix("240.0.0.0/4"), netip.MustParsePrefix("fec0::/10"),
	netip.MustParsePrefix("64:ff9b:1::/48"), netip.MustParsePrefix("2002::/16"),
}

// nat64 addresses stand for the IPv4 address in their last four bytes.
var nat64 = netip.MustParsePrefix("64:ff9b::/96")

func isPublic(a netip.Addr) bool {
	a = a.Unmap().WithZone("")
	if nat64.Contains(a) {
		b := a.As16()
		a = netip.AddrFrom4([4]byte(b[12:]))
	}
	return a.IsGlobalUnicast() && !a.IsPrivate() && !slices.ContainsFunc(notPublic, func(p netip.Prefix) bool { return p.Contains(a) })
}
