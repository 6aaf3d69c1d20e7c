package certs

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"log/slog"
	"net/http"
	"net/mail"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/mholt/acmez/v3"
	"github.com/mholt/acmez/v3/acme"

	"blindpost/cmd/blindpost/internal/dial"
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

// domain is a name and its certificate.
type domain struct {
	name    string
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

// acmeBinding is what binds the account to one that the owner has with the authority; nil
// if nothing does.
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

// find returns the domain of a host name, or nil.
func (a *acmeCertificates) find(host string) *domain {
	for _, d := range a.domains {
		if strings.EqualFold(d.name, strings.TrimSuffix(host, ".")) {
			return d
		}
	}
	return nil
}

// GetCertificate is the certificate for a client, whatever kind of key the client prefers.
func (a *acmeCertificates) GetCertificate(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	d := a.find(hello.ServerName)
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
