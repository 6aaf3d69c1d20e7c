// Package trylisten implements the setting try-listen: a listener without TLS for a trial in this computer's browser.
// Browsers treat http://localhost as a secure context, so the web app runs there without a certificate.
//
// Such a listener must be unreachable from anywhere else. [Listen] binds only loopback addresses, and [Listener.Allows]
// refuses the requests that reach loopback from outside: through a proxy, by DNS rebinding, or from another site's page.
package trylisten

import (
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strconv"
	"strings"
)

// Listener is a TCP listener on loopback. The relay's own server recognises this type, and serves it without TLS.
type Listener struct {
	net.Listener
	// Serves reports whether a path is available on this listener. If it is nil, all paths are.
	Serves func(path string) bool
}

// IsAddress reports whether address is localhost or a loopback IP address, with a port.
func IsAddress(address string) bool {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return false
	}
	_, err = strconv.ParseUint(port, 10, 16)
	return err == nil && isLoopback(host)
}

// Listen opens a listener at an address that [IsAddress] accepts.
func Listen(address string) (*Listener, error) {
	if !IsAddress(address) {
		return nil, fmt.Errorf("%q must be a loopback address with a port", address)
	}
	// The name is not looked up, because a hosts file could map it to a public address.
	if port, ok := strings.CutPrefix(strings.ToLower(address), "localhost:"); ok {
		address = "127.0.0.1:" + port
	}
	l, err := net.Listen("tcp", address)
	if err != nil {
		return nil, err
	}
	return &Listener{Listener: l}, nil
}

// Origin returns the listener's URL without a path. It uses the name localhost where that leads to the listener,
// because passkeys do not work on an IP address.
func (l *Listener) Origin() string {
	host, port, _ := net.SplitHostPort(l.Addr().String()) // a TCP address always has both parts
	if host == "127.0.0.1" || host == "::1" {
		host = "localhost"
	}
	return "http://" + net.JoinHostPort(host, port)
}

// Allows reports whether a request may be served. If not, it has answered the request with status 403.
func (l *Listener) Allows(w http.ResponseWriter, r *http.Request) bool {
	var reason string
	switch {
	case !IsLocal(r) || isFromOtherSite(r):
		reason = "This port is only for a trial on this computer. Open it as localhost, without a proxy."
	case l.Serves != nil && !l.Serves(r.URL.Path):
		reason = "This port serves only the web app and its WebSocket. Use the relay's TLS port."
	default:
		return true
	}
	w.Header().Set("Connection", "close")
	http.Error(w, reason, http.StatusForbidden)
	return false
}

// IsLocal reports whether a request names a loopback host and has no header of a proxy. It does not check the
// address of the peer.
func IsLocal(r *http.Request) bool {
	for _, name := range []string{"Forwarded", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto", "X-Real-Ip", "Via"} {
		if r.Header.Get(name) != "" {
			return false
		}
	}
	return isLoopback((&url.URL{Host: r.Host}).Hostname())
}

// isFromOtherSite reports whether a page from another computer has sent the request. Browsers let any page open a
// WebSocket to localhost.
func isFromOtherSite(r *http.Request) bool {
	origin := r.Header.Get("Origin")
	if origin == "" || r.Header.Get("Sec-Fetch-Site") == "same-origin" {
		return false // with the app's referrer policy, the Origin of its own POST may be "null"
	}
	u, err := url.Parse(origin)
	return err != nil || !isLoopback(u.Hostname())
}

func isLoopback(host string) bool {
	if ip, err := netip.ParseAddr(host); err == nil {
		return ip.IsLoopback()
	}
	return strings.EqualFold(host, "localhost")
}
