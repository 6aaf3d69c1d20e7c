package certs

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/mail"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/mholt/acmez/v3"
	"github.com/mholt/acmez/v3/acme"

	"blindpost/cmd/blindpost/internal/cli/dial"
	"blindpost/shared/settings"
	"blindpost/shared/settings/secret"
)

// acmeCertificates has one certificate for each domain. Only maintain talks to the authority, so
// no client can cause an order.
type acmeCertificates struct {
	directory  string
	contact    []string
	binding    *acme.EAB // nil without external account binding
	challenges []string  // the types that we can answer, the preferred one first
	transport  http.RoundTripper
	store      acmeStore
	domains    []*domain
	now        func() time.Time
	log        *slog.Logger

	answer atomic.Pointer[challengeAnswer] // nil unless a validation is in progress
}

// domain is a name or an IP address, and its certificate.
type domain struct {
	name    string
	ip      netip.Addr // zero for a name
	cert    atomic.Pointer[tls.Certificate]
	settled chan struct{} // closed when the first attempt at a certificate has ended

	schedule // owned by maintain
}

// These are not logged: any client could fill the log with them, and scanners would.
var (
	errNotOurs       = errors.New("no certificate for this domain")
	errNoCertificate = errors.New("the ACME authority has not issued a certificate for this domain yet")
)

// firstOrderWait is the longest that a handshake waits for the first order after the start.
const firstOrderWait = 30 * time.Second

// newACME reads the files that the settings name. It writes nothing and opens no connection.
func newACME(v settings.Values, now func() time.Time, log *slog.Logger) (*acmeCertificates, error) {
	roots, err := dial.CertPool(settings.ACMERoots.Of(v))
	if err != nil {
		return nil, v.Wrong(settings.ACMERoots, "%w", err)
	}
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.TLSClientConfig = &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: roots}
	a := &acmeCertificates{
		directory: settings.ACMEDirectory.Of(v), challenges: []string{acme.ChallengeTypeTLSALPN01},
		transport: transport, now: now, log: log,
	}
	a.store = acmeStore(filepath.Join(settings.DataDir.Of(v), Folder, acmeFolder(a.directory)))
	if a.binding, err = acmeBinding(v); err != nil {
		return nil, err
	}
	if email := acmeEmail(v); email != "" {
		a.contact = []string{"mailto:" + email}
	}
	if settings.ACMEHTTPListen.Of(v) != "" {
		a.challenges = append(a.challenges, acme.ChallengeTypeHTTP01)
	}
	for _, name := range settings.ACMEDomains.Of(v) {
		if a.find(name) == nil {
			d := &domain{name: name, settled: make(chan struct{})}
			d.ip, _ = netip.ParseAddr(name)
			// An error is logged by maintain, which reads the file again before it orders.
			if cert, err := a.store.load(name); err == nil {
				d.cert.Store(cert)
			}
			a.domains = append(a.domains, d)
		}
	}
	return a, nil
}

// acmeEmail is the contact address of the account, or empty. A mailbox's path may have an @ too, as
// in /var/mail/me@example.org.
func acmeEmail(v settings.Values) string {
	fallback := settings.ACMEEmailFallback.Of(v)
	if a, err := mail.ParseAddress(fallback); err != nil || a.Address != fallback || strings.Contains(fallback, "/") {
		fallback = ""
	}
	return cmp.Or(settings.ACMEEmail.Of(v), fallback)
}

// acmeBinding returns the credentials for external account binding (EAB), or nil
// if the settings have none.
func acmeBinding(v settings.Values) (*acme.EAB, error) {
	id := settings.ACMEKeyID.Of(v)
	if id == "" {
		return nil, nil
	}
	text, err := secret.File(settings.ACMEKeyFile.Of(v))(context.Background())
	if err != nil {
		return nil, v.Wrong(settings.ACMEKeyFile, "%w", err)
	}
	key := strings.NewReplacer("+", "-", "/", "_", "\n", "").Replace(strings.TrimRight(strings.TrimSpace(text), "="))
	if _, err := base64.RawURLEncoding.DecodeString(key); err != nil || key == "" {
		return nil, v.Wrong(settings.ACMEKeyFile, "it must hold the key of %s in base64, and nothing else", settings.ACMEKeyID)
	}
	return &acme.EAB{KeyID: id, MACKey: key}, nil
}

// find returns the domain of a host name, or nil. An address is also found by its reverse name, which is what
// TLS-ALPN-01 asks for (RFC 8738).
func (a *acmeCertificates) find(host string) *domain {
	host = strings.TrimSuffix(host, ".")
	for _, d := range a.domains {
		if strings.EqualFold(d.name, host) || (d.ip.IsValid() && strings.EqualFold(reverseName(d.ip), host)) {
			return d
		}
	}
	return nil
}

// reverseName is the name of an address under in-addr.arpa or ip6.arpa.
func reverseName(ip netip.Addr) string {
	var name strings.Builder
	for _, b := range slices.Backward(ip.AsSlice()) {
		if ip.Is4() {
			fmt.Fprintf(&name, "%d.", b)
		} else {
			fmt.Fprintf(&name, "%x.%x.", b&0xf, b>>4)
		}
	}
	if ip.Is4() {
		return name.String() + "in-addr.arpa"
	}
	return name.String() + "ip6.arpa"
}

// findUnnamed returns the domain for a client that sends no server name, as all do that dial an address, or nil.
// Behind NAT the connection's local address is none of ours, and only its family tells what was dialled.
func (a *acmeCertificates) findUnnamed(conn net.Conn) (best *domain) {
	var local netip.Addr
	if conn != nil {
		at, _ := netip.ParseAddrPort(conn.LocalAddr().String())
		local = at.Addr().Unmap()
	}
	for _, d := range a.domains {
		switch {
		case !d.ip.IsValid():
		case d.ip == local:
			return d
		case best == nil, best.ip.Is4() != local.Is4() && d.ip.Is4() == local.Is4():
			best = d
		}
	}
	return best
}

// GetCertificate is the certificate for a client, whatever kind of key the client prefers.
func (a *acmeCertificates) GetCertificate(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	d := a.find(hello.ServerName)
	if hello.ServerName == "" {
		d = a.findUnnamed(hello.Conn)
	}
	if d == nil {
		return nil, errNotOurs
	}
	if slices.Equal(hello.SupportedProtos, []string{acmez.ACMETLS1Protocol}) {
		return a.answerTLS(d)
	}
	if cert := d.cert.Load(); cert != nil && a.now().Before(cert.Leaf.NotAfter) {
		return cert, nil
	}
	ctx := hello.Context()
	if ctx == nil { // the hello is not from a connection
		ctx = context.Background()
	}
	select {
	case <-d.settled:
	case <-ctx.Done():
	case <-time.After(firstOrderWait):
	}
	// An expired certificate tells the client more than a failed handshake does.
	if cert := d.cert.Load(); cert != nil {
		return cert, nil
	}
	return nil, errNoCertificate
}

func (a *acmeCertificates) inUse() []namedLeaf {
	var all []namedLeaf
	for _, d := range a.domains {
		n := namedLeaf{domain: d.name}
		if cert := d.cert.Load(); cert != nil {
			n.leaf = cert.Leaf
		}
		all = append(all, n)
	}
	return all
}
