package webpush

import (
	"cmp"
	"crypto/ecdh"
	"encoding/base64"
	"encoding/json"
	"errors"
	"net"
	"net/url"
	"slices"
	"strings"
)

// The push services of Chrome, Firefox, Safari and Edge. An entry that begins with a dot matches
// all subdomains.
var (
	googleHosts = []string{"fcm.googleapis.com", "android.googleapis.com", "jmt17.google.com"}
	otherHosts  = []string{"updates.push.services.mozilla.com", ".push.apple.com", ".notify.windows.com"}
)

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
	endpoint, origin, host string
	key                    *ecdh.PublicKey
	auth                   []byte
	// navigate is the app's address if the browser has asked for Declarative Web Push.
	navigate string
}

func (s *Sender) parse(token string) (*subscription, error) {
	var doc struct {
		Endpoint string
		Keys     struct{ P256dh, Auth string }
		Navigate any
	}
	if json.Unmarshal([]byte(token), &doc) != nil {
		return nil, errMalformed
	}
	u, err := url.Parse(doc.Endpoint)
	if err != nil || u.Scheme != "https" || u.User != nil || u.Hostname() == "" {
		return nil, errEndpoint
	}
	host := strings.ToLower(u.Hostname())
	port := cmp.Or(u.Port(), httpsPort)
	if !s.listed(host, port) && !isBrowserHost(host, port) {
		return nil, errHost
	}
	sub := &subscription{endpoint: doc.Endpoint, host: host, auth: decode(doc.Keys.Auth), navigate: navigateOf(doc.Navigate)}
	sub.origin = "https://" + strings.TrimSuffix(net.JoinHostPort(host, port), ":"+httpsPort)
	if sub.key, err = ecdh.P256().NewPublicKey(decode(doc.Keys.P256dh)); err != nil || len(sub.auth) != 16 {
		return nil, errKeys
	}
	return sub, nil
}

// decode decodes base64url with or without padding. It returns nil for invalid input.
func decode(s string) []byte {
	b, err := base64.RawURLEncoding.DecodeString(strings.TrimRight(s, "="))
	if err != nil {
		return nil
	}
	return b
}

func isBrowserHost(host, port string) bool {
	// Allow only plain ASCII names. The HTTP client converts others before it dials, and dial would
	// then not recognize them.
	plain := !strings.ContainsFunc(host, func(r rune) bool { return !strings.ContainsRune("abcdefghijklmnopqrstuvwxyz0123456789.-", r) })
	return plain && port == httpsPort && slices.ContainsFunc(slices.Concat(googleHosts, otherHosts), func(known string) bool {
		return host == known || (known[0] == '.' && strings.HasSuffix(host, known))
	})
}

// listed reports whether the operator has allowed a host in the setting web-push-hosts.
func (s *Sender) listed(host, port string) bool {
	return slices.ContainsFunc(s.o.Hosts, func(entry string) bool {
		return strings.EqualFold(entry, net.JoinHostPort(host, port)) || (port == httpsPort && strings.EqualFold(strings.Trim(entry, "[]"), host))
	})
}
