package certs

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"time"

	"github.com/mholt/acmez/v3"
	"github.com/mholt/acmez/v3/acme"

	"blindpost/internal/util/pemfile"
	"blindpost/internal/util/retryafter"
)

const (
	orderTimeout = 5 * time.Minute
	pollInterval = time.Second
	maxResponse  = 1 << 20 // bytes

	addressProfile = "shortlived"
)

// errValidation marks the failures that authorities count against a domain.
var errValidation = errors.New("validation failed")

// session is one conversation with the authority.
type session struct {
	*acme.Client
	next       http.RoundTripper
	now        func() time.Time
	retryAfter time.Duration // of the last response that refused for load or rate
}

func (a *acmeCertificates) newSession() *session {
	s := &session{next: a.transport, now: a.now}
	s.Client = &acme.Client{
		Directory: a.directory, UserAgent: "blindpost", PollInterval: pollInterval,
		HTTPClient: &http.Client{Transport: s, Timeout: time.Minute},
	}
	return s
}

// RoundTrip adds what acme.Client lacks: a size limit, and the Retry-After of an error.
func (s *session) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := s.next.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	resp.Body = http.MaxBytesReader(nil, resp.Body, maxResponse)
	if resp.StatusCode == http.StatusTooManyRequests || resp.StatusCode == http.StatusServiceUnavailable {
		if wait, ok := retryafter.Parse(resp.Header, s.now()); ok {
			s.retryAfter = wait
		}
	}
	return resp, nil
}

// order gets a certificate for a domain. It causes at most one validation.
func (a *acmeCertificates) order(ctx context.Context, s *session, d *domain) (*tls.Certificate, error) {
	ctx, cancel := context.WithTimeout(ctx, orderTimeout)
	defer cancel()
	account, err := a.account(ctx, s)
	if err != nil {
		return nil, err
	}
	request, err := s.orderFor(ctx, d)
	if err != nil {
		return nil, err
	}
	order, err := s.NewOrder(ctx, account, request)
	if p := (acme.Problem{}); request.Replaces != "" && errors.As(err, &p) && s.retryAfter == 0 && p.Type != acme.ProblemTypeRateLimited {
		// The certificate may be of another account, or an unfinished order has replaced it already.
		request.Replaces = ""
		order, err = s.NewOrder(ctx, account, request)
	}
	if err != nil {
		return nil, fmt.Errorf("failed to place the order: %w", err)
	}
	for _, url := range order.Authorizations {
		if err := a.authorize(ctx, s, account, d, url); err != nil {
			return nil, err
		}
	}
	// The order may become ready a moment after its authorization.
	for wait := time.Duration(0); order.Status == acme.StatusPending; wait = pollInterval {
		if !sleep(ctx, wait) {
			return nil, fmt.Errorf("the order did not become ready: %w", ctx.Err())
		}
		if order, err = s.GetOrder(ctx, account, order); err != nil {
			return nil, fmt.Errorf("failed to look up the order: %w", err)
		}
	}
	return finalize(ctx, s, account, order, d)
}

// orderFor returns the order for a domain. Let's Encrypt certifies an address only under the profile
// shortlived, and an authority that does not list that profile must not be asked for it.
func (s *session) orderFor(ctx context.Context, d *domain) (acme.Order, error) {
	order := acme.Order{Identifiers: []acme.Identifier{{Type: "dns", Value: d.name}}, Replaces: d.renewalID}
	if !d.ip.IsValid() {
		return order, nil
	}
	order.Identifiers[0].Type = "ip"
	directory, err := s.GetDirectory(ctx)
	if err != nil {
		return order, fmt.Errorf("failed to read the directory: %w", err)
	}
	if directory.Meta != nil {
		if _, offered := directory.Meta.Profiles[addressProfile]; offered {
			order.Profile = addressProfile
		}
	}
	return order, nil
}

// account registers the account key. An authority that knows the key returns its account.
func (a *acmeCertificates) account(ctx context.Context, s *session) (acme.Account, error) {
	key, err := a.store.accountKey()
	if err != nil {
		return acme.Account{}, fmt.Errorf("failed to read or store the account key: %w", err)
	}
	account := acme.Account{PrivateKey: key, Contact: a.contact, TermsOfServiceAgreed: true}
	if a.binding != nil {
		err = account.SetExternalAccountBinding(ctx, s.Client, *a.binding)
	}
	if err == nil {
		account, err = s.NewAccount(ctx, account)
	}
	if err != nil {
		return account, fmt.Errorf("failed to register the account: %w", err)
	}
	return account, nil
}

// authorize proves control of a domain, unless the authority remembers an earlier proof.
func (a *acmeCertificates) authorize(ctx context.Context, s *session, account acme.Account, d *domain, url string) error {
	authz, err := s.GetAuthorization(ctx, account, url)
	if err != nil {
		return fmt.Errorf("failed to look up the authorization: %w", err)
	}
	if authz.Status == acme.StatusValid {
		return nil
	}
	answer := &challengeAnswer{domain: d}
	if answer.challenge, err = a.pickChallenge(d, authz.Challenges); err != nil {
		return err
	}
	if answer.challenge.Type == acme.ChallengeTypeTLSALPN01 {
		if answer.cert, err = acmez.TLSALPN01ChallengeCert(answer.challenge); err != nil {
			return err
		}
	}
	a.answer.Store(answer)
	defer a.answer.Store(nil)
	if _, err := s.InitiateChallenge(ctx, account, answer.challenge); err != nil {
		return fmt.Errorf("failed to start the challenge: %w", err)
	}
	if authz, err = s.PollAuthorization(ctx, account, authz); err == nil {
		return nil
	}
	// Some authorities leave a failed challenge pending, so a timeout changes the type too.
	d.challenge++
	if authz.Status == acme.StatusInvalid {
		a.logValidation(d, answer.challenge.Type, err)
		return errValidation
	}
	return fmt.Errorf("the %s challenge did not finish: %w", answer.challenge.Type, err)
}

// pickChallenge takes the domain's current type if it is offered, else the next that is.
func (a *acmeCertificates) pickChallenge(d *domain, offered []acme.Challenge) (acme.Challenge, error) {
	for i := range a.challenges {
		want := a.challenges[(d.challenge+i)%len(a.challenges)]
		if at := slices.IndexFunc(offered, func(c acme.Challenge) bool { return c.Type == want }); at >= 0 {
			return offered[at], nil
		}
	}
	return acme.Challenge{}, fmt.Errorf("the authority offers none of the challenges %v; acme-http-listen turns on http-01", a.challenges)
}

// finalize has the certificate issued, and checks that it is the one that was ordered.
func finalize(ctx context.Context, s *session, account acme.Account, order acme.Order, d *domain) (*tls.Certificate, error) {
	key, err := d.nextKey()
	if err != nil {
		return nil, err
	}
	request := &x509.CertificateRequest{DNSNames: []string{d.name}}
	if d.ip.IsValid() {
		request = &x509.CertificateRequest{IPAddresses: []net.IP{d.ip.AsSlice()}}
	} else if len(d.name) <= 64 { // the limit of a common name
		request.Subject.CommonName = d.name
	}
	csr, err := x509.CreateCertificateRequest(rand.Reader, request, key)
	if err != nil {
		return nil, err
	}
	if order, err = s.FinalizeOrder(ctx, account, order, csr); err != nil {
		if p := (acme.Problem{}); errors.As(err, &p) && (p.Type == acme.ProblemTypeBadCSR || p.Type == acme.ProblemTypeBadPublicKey) {
			d.keyRefused = true
		}
		return nil, fmt.Errorf("failed to finalize the order: %w", err)
	}
	chains, err := s.GetCertificateChain(ctx, account, order.Certificate)
	if err != nil {
		return nil, fmt.Errorf("failed to download the certificate: %w", err)
	}
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	f, err := pemfile.Parse("the authority's answer", slices.Concat(chains[0].ChainPEM, []byte("\n"), EncodePEM("PRIVATE KEY", keyDER)))
	if err != nil {
		return nil, err
	}
	cert, err := pemfile.KeyPair(f, f)
	if err != nil {
		return nil, err
	}
	return cert, cert.Leaf.VerifyHostname(d.name)
}

// nextKey keeps the key over a renewal, since clients may have pinned it. It makes a new one if
// the authority has refused the old, as it does after a revocation for key compromise.
func (d *domain) nextKey() (crypto.Signer, error) {
	if cert := d.cert.Load(); cert != nil && !d.keyRefused {
		if key, ok := cert.PrivateKey.(*ecdsa.PrivateKey); ok {
			return key, nil
		}
	}
	return ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
}
