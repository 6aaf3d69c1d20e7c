package webpush

import (
	"cmp"
	"context"
	"crypto/ecdh"
	"encoding/base64"
	"encoding/json"
	"errors"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"blindpost/shared/push"
)

// browserHosts are the push services of Chrome, Firefox, Safari and Edge. One that begins with a dot
// stands for the names below it.
var browserHosts = []string{
	"fcm.googleapis.com", "android.googleapis.com", "jmt17.google.com",
	"updates.push.services.mozilla.com", ".push.apple.com", ".notify.windows.com",
}

const httpsPort = "443"

// Why a subscription cannot be used. The client is told.
var (
	errMalformed = errors.New("the subscription is not the JSON of a PushSubscription")
	errEndpoint  = errors.New("the endpoint of the subscription is not an https URL")
	errHost      = errors.New("the push service of the subscription is not allowed on this relay; its operator can add it to web-push-hosts")
	errKeys      = errors.New("the keys of the subscription are not valid")
	errPrivate   = errors.New("the name of the push service resolves to a private address")
)

type subscription struct {
	endpoint, origin string
	key              *ecdh.PublicKey
	auth             []byte
}

func (s *Sender) parse(token string) (*subscription, error) {
	var doc struct {
		Endpoint string
		Keys     struct{ P256dh, Auth string }
	}
	if json.Unmarshal([]byte(token), &doc) != nil {
		return nil, errMalformed
	}
	u, err := url.Parse(doc.Endpoint)
	if err != nil || u.Scheme != "https" || u.User != nil || u.Hostname() == "" {
		return nil, errEndpoint
	}
	host, port := strings.ToLower(u.Hostname()), cmp.Or(u.Port(), httpsPort)
	if !s.listed(host, port) && !isBrowserHost(host, port) {
		return nil, errHost
	}
	sub := &subscription{endpoint: doc.Endpoint, auth: decode(doc.Keys.Auth)}
	sub.origin = "https://" + strings.TrimSuffix(net.JoinHostPort(host, port), ":"+httpsPort)
	if sub.key, err = ecdh.P256().NewPublicKey(decode(doc.Keys.P256dh)); err != nil || len(sub.auth) != 16 {
		return nil, errKeys
	}
	return sub, nil
}

// decode reads base64url with or without padding; nil if it is none.
func decode(s string) []byte {
	b, err := base64.RawURLEncoding.DecodeString(strings.TrimRight(s, "="))
	if err != nil {
		return nil
	}
	return b
}

func isBrowserHost(host, port string) bool {
	// Only plain names: the HTTP client maps others before it dials, and dial would not know them again.
	plain := !strings.ContainsFunc(host, func(r rune) bool { return !strings.ContainsRune("abcdefghijklmnopqrstuvwxyz0123456789.-", r) })
	return plain && port == httpsPort && slices.ContainsFunc(browserHosts, func(known string) bool {
		return host == known || known[0] == '.' && strings.HasSuffix(host, known)
	})
}

func (s *Sender) listed(host, port string) bool {
	return slices.ContainsFunc(s.o.Hosts, func(entry string) bool {
		return strings.EqualFold(entry, net.JoinHostPort(host, port)) || port == httpsPort && strings.EqualFold(strings.Trim(entry, "[]"), host)
	})
}

// dial connects to a browser's push service only at a public address. It dials the address that it has
// checked, so a second answer of the name service changes nothing. Any other host is the operator's:
// a listed one, or the proxy.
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
	err = errPrivate
	for _, a := range addresses {
		if !isPublic(a) {
			continue
		}
		var c net.Conn
		if c, err = s.o.Dial(ctx, network, net.JoinHostPort(a.Unmap().String(), port)); err == nil {
			return c, nil
		}
	}
	return nil, err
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
	if a = a.Unmap().WithZone(""); nat64.Contains(a) {
		b := a.As16()
		a = netip.AddrFrom4([4]byte(b[12:]))
	}
	return a.IsGlobalUnicast() && !a.IsPrivate() && !slices.ContainsFunc(notPublic, func(p netip.Prefix) bool { return p.Contains(a) })
}

func unanswered(ctx context.Context, err error) error {
	if errors.Is(err, errPrivate) {
		return &push.Failure{Cause: push.Unavailable, Provider: provider, Reason: errPrivate.Error(), Advice: "if that is right, list it in web-push-hosts"}
	}
	return push.Unanswered(ctx, provider, err)
}
