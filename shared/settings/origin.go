package settings

import (
	"net/netip"
	"net/url"
	"strconv"
	"strings"
)

var (
	origins = listOf("URLS", "origins such as https://app.example.org, with no more than a host and a port, separated by commas; "+
		"a host has no wildcard, and is written in ASCII (xn--)", readOrigin)
	originHost = matches(`[a-z0-9_-]+(?:\.[a-z0-9_-]+)*\.?`)
	// A browser rewrites a host whose last label is a number as an IPv4 address.
	numericHost = matches(`(?:.*\.)?(?:\d+|0x[0-9a-f]*)\.?`)
)

// readOrigin returns an origin as a browser sends it (RFC 6454, section 6.2), which is how
// the server compares it. Schemes of extensions and apps, such as capacitor, are kept.
func readOrigin(s string) (string, bool) {
	s = strings.TrimSuffix(strings.ToLower(s), "/")
	u, err := url.Parse(s)
	if err != nil || s != u.Scheme+"://"+u.Host || u.Scheme == "ws" || u.Scheme == "wss" || u.Scheme == "file" {
		return "", false
	}
	host := u.Hostname()
	switch a, err := netip.ParseAddr(host); {
	case err == nil && a.Is4():
	case err == nil && strings.HasPrefix(u.Host, "[") && !a.Is4In6():
		host = "[" + a.String() + "]"
	case !originHost(host) || numericHost(host):
		return "", false
	}
	if u.Port() == "" {
		return u.Scheme + "://" + host, true
	}
	port, err := strconv.ParseUint(u.Port(), 10, 16)
	if !((u.Scheme == "https" && port == 443) || (u.Scheme == "http" && port == 80)) {
		host += ":" + strconv.FormatUint(port, 10)
	}
	return u.Scheme + "://" + host, err == nil && port > 0
}
