package server

import (
	"context"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"blindpost/shared/gateway"
)

// origin is where a request came from.
type origin struct {
	// ip is the client's address; invalid if the transport has none.
	ip netip.Addr
	// secure says that the client came over TLS, or from this computer to the listener of try-listen.
	secure bool
}

// originOf reads the origin from the transport. It believes X-Forwarded headers only
// from a trusted proxy, as any other peer could claim anything.
func (s *Server) originOf(r *http.Request) origin {
	peer := gateway.ParseAddr(r.RemoteAddr)
	o := origin{ip: peer, secure: r.TLS != nil || trialListenerOf(r) != nil}
	if !s.trusts(peer) {
		return o
	}
	if client, ok := s.forwardedFor(r.Header.Values("X-Forwarded-For")); ok {
		o.ip = client
	}
	if !o.secure {
		o.secure = forwardedSecure(r.Header.Values("X-Forwarded-Proto"))
	}
	return o
}

// warnIfNoForwardedFor warns once if a trusted proxy does not forward its clients' addresses. They
// then share the limits of one address, and are refused for no apparent reason.
func (s *Server) warnIfNoForwardedFor(r *http.Request) {
	if len(r.Header.Values("X-Forwarded-For")) == 0 && s.trusts(gateway.ParseAddr(r.RemoteAddr)) && trialListenerOf(r) == nil {
		s.silentProxy.Do(func() {
			s.o.Logger.Warn("a trusted proxy sends no X-Forwarded-For, so all of its clients share the limits of one address: configure it to add the client's address", "proxy", r.RemoteAddr)
		})
	}
}

// warnOfUntrustedProxy logs the address of an untrusted peer that sends forwarded headers, once a minute. In a
// container's network a proxy often connects from another address than its operator expects, and only the relay sees
// which. Any client can send these headers, so the line must not simply advise trusting the address.
func (s *Server) warnOfUntrustedProxy(r *http.Request) {
	expectsProxy := len(s.o.TrustedProxies) > 0 && trialListenerOf(r) == nil
	forwarded := r.Header.Get("X-Forwarded-Proto") != "" || r.Header.Get("X-Forwarded-For") != ""
	if !expectsProxy || !forwarded {
		return
	}
	peer := gateway.ParseAddr(r.RemoteAddr)
	if !peer.IsValid() || s.trusts(peer) {
		return
	}
	if s.untrustedProxy.Take(struct{}{}, time.Now(), 1, 1) {
		s.o.Logger.Warn("ignored the X-Forwarded headers of a peer that is not in behind-proxy; anybody can send them, "+
			"so add this address only if you know that it is your proxy's and that no client can connect from it", "peer", peer.String())
	}
}

func (s *Server) trusts(a netip.Addr) bool { return trusted(&s.o, a) }

func trusted(o *Options, a netip.Addr) bool {
	for _, p := range o.TrustedProxies {
		if p.Contains(a) {
			return true
		}
	}
	return false
}

// forwardedFor walks the list from the right, the end that our own proxies wrote, to
// the first address that is not one of them. If all are proxies, the leftmost is the
// client. If an address on the way cannot be parsed, it reports false.
func (s *Server) forwardedFor(values []string) (netip.Addr, bool) {
	if len(values) == 0 {
		return netip.Addr{}, false
	}
	list := strings.Split(strings.Join(values, ","), ",")
	var client netip.Addr
	for _, hop := range slices.Backward(list) {
		a := gateway.ParseAddr(hop)
		if !a.IsValid() {
			return netip.Addr{}, false
		}
		client = a
		if !s.trusts(a) {
			break
		}
	}
	return client, true
}

// forwardedSecure requires TLS on every hop: if a proxy appends to the header instead
// of setting it, the client wrote the first value.
func forwardedSecure(values []string) bool {
	if len(values) == 0 {
		return false
	}
	for v := range strings.SplitSeq(strings.Join(values, ","), ",") {
		switch strings.ToLower(strings.TrimSpace(v)) {
		case "https", "wss":
		default:
			return false
		}
	}
	return true
}

type remoteIPKey struct{}

// RemoteIP is the client's address of a request that [Options].HTTP serves: that of
// the peer, or the one that a trusted proxy forwarded. It reports false if the
// transport has no IP address.
func RemoteIP(ctx context.Context) (netip.Addr, bool) {
	a, _ := ctx.Value(remoteIPKey{}).(netip.Addr)
	return a, a.IsValid()
}
