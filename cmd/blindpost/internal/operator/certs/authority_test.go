package certs

import (
	"bytes"
	"cmp"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"math/big"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/mholt/acmez/v3/acme"
)

// mockAuthority is an ACME server behind an http.RoundTripper, for tests in fake time. It enforces
// Let's Encrypt's limit on failed validations and refuses some nonces. Signatures and the content
// of challenge answers are left to the tests with pebble.
type mockAuthority struct {
	t   *testing.T
	url string

	mu sync.Mutex
	mockBehaviour
	reach    func(domain, challenge string) bool // whether the relay answers
	requests int
	mockRecords
}

// mockRecords is what the authority has been asked.
type mockRecords struct {
	accounts []string // their keys
	orders   []*mockOrder
	failures map[string][]time.Time // by domain
	infos    int                    // requests for renewal information
}

// mockBehaviour is what a test can change.
type mockBehaviour struct {
	life         time.Duration
	blocked      []string                                       // challenge types and domains that do not reach the relay
	window       func(*x509.Certificate) (start, end time.Time) // the suggested renewal window; nil at the first request turns ARI off
	retryAfter   string                                         // if set, orders are refused with status 429 and this Retry-After
	noReplacing  bool
	compromised  []byte // a public key for which no certificate is issued
	issueAnother bool   // issue the certificate for a name that was not ordered
}

type mockOrder struct {
	at                               time.Time
	account, domain, replaces, authz string
	cert                             *x509.Certificate
}

// mockAuthorities keeps their URLs apart: the client library caches directories by URL.
var mockAuthorities atomic.Int32

func newMockAuthority(t *testing.T, b mockBehaviour) *mockAuthority {
	b.life = cmp.Or(b.life, 90*day)
	return &mockAuthority{
		t: t, url: fmt.Sprintf("https://127.0.0.1:1/%d", mockAuthorities.Add(1)),
		mockBehaviour: b, failures: map[string][]time.Time{},
	}
}

func (m *mockAuthority) seen() mockRecords {
	m.mu.Lock()
	defer m.mu.Unlock()
	records := m.mockRecords
	records.failures = maps.Clone(records.failures)
	return records
}

func (m *mockAuthority) change(f func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f()
}

func (m *mockAuthority) RoundTrip(r *http.Request) (*http.Response, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.requests++
	w := httptest.NewRecorder()
	w.Header().Set("Replay-Nonce", strconv.Itoa(m.requests))
	w.Header().Set("Content-Type", "application/json")
	switch answer := m.serve(w, r).(type) {
	case nil:
	case acme.Problem:
		answer.Type = acme.ProblemTypeNamespace + answer.Type
		w.Header().Set("Content-Type", "application/problem+json")
		w.WriteHeader(answer.Status)
		check(m.t, json.NewEncoder(w).Encode(answer))
	default:
		check(m.t, json.NewEncoder(w).Encode(answer))
	}
	return w.Result(), nil
}

// mockRequest is the protected header and the payload of any request.
type mockRequest struct {
	Kid, Replaces, CSR string
	JWK                json.RawMessage
	Identifiers        []acme.Identifier
}

func (m *mockAuthority) decode(r *http.Request) (req mockRequest) {
	var jws struct{ Protected, Payload string }
	check(m.t, json.NewDecoder(r.Body).Decode(&jws))
	for _, part := range []string{jws.Protected, cmp.Or(jws.Payload, "e30")} { // e30 is {}
		check(m.t, json.Unmarshal(m.unbase64(part), &req))
	}
	return req
}

func (m *mockAuthority) unbase64(s string) []byte {
	b, err := base64.RawURLEncoding.DecodeString(s)
	check(m.t, err)
	return b
}

func (m *mockAuthority) serve(w http.ResponseWriter, r *http.Request) any {
	route, rest, _ := strings.Cut(strings.TrimPrefix(r.URL.String(), m.url+"/"), "/")
	switch {
	case r.URL.String() == m.url:
		d := acme.Directory{NewNonce: m.url + "/nonce", NewAccount: m.url + "/account", NewOrder: m.url + "/new"}
		if m.window != nil {
			d.RenewalInfo = m.url + "/info"
		}
		return d
	case route == "nonce":
		return nil
	case route == "info":
		return m.renewalInfo(w, rest)
	case m.requests%11 == 0:
		return acme.Problem{Status: http.StatusBadRequest, Type: "badNonce"}
	}
	req := m.decode(r)
	switch route {
	case "account":
		known := slices.Index(m.accounts, string(req.JWK))
		if known < 0 {
			known = len(m.accounts)
			m.accounts = append(m.accounts, string(req.JWK))
			defer w.WriteHeader(http.StatusCreated) // after the headers
		}
		w.Header().Set("Location", fmt.Sprint(m.url, "/accounts/", known))
		return acme.Account{Status: acme.StatusValid}
	case "new":
		return m.newOrder(w, req)
	}
	id, err := strconv.Atoi(path.Base(rest))
	check(m.t, err)
	o := m.orders[id]
	switch route {
	case "authz":
		return m.authorization(id)
	case "challenge":
		m.validate(o, path.Dir(rest))
		return acme.Challenge{Status: acme.StatusProcessing}
	case "finalize":
		csr, err := x509.ParseCertificateRequest(m.unbase64(req.CSR))
		check(m.t, err)
		if bytes.Equal(csr.RawSubjectPublicKeyInfo, m.compromised) {
			return acme.Problem{Status: http.StatusBadRequest, Type: "badCSR", Detail: "public key is forbidden"}
		}
		if m.issueAnother {
			csr.DNSNames = []string{"another.example"}
		}
		o.cert = issue(m.t, csr.DNSNames[0], csr.PublicKey, time.Now(), m.life)
	case "cert":
		w.Header().Set("Content-Type", "application/pem-certificate-chain")
		_, _ = w.Write(EncodePEM("CERTIFICATE", o.cert.Raw))
		return nil
	}
	return m.order(w, id)
}

func (m *mockAuthority) newOrder(w http.ResponseWriter, req mockRequest) any {
	if m.retryAfter != "" {
		w.Header().Set("Retry-After", m.retryAfter)
		return acme.Problem{Status: http.StatusTooManyRequests, Type: "rateLimited", Detail: "too many\ncertificates"}
	}
	if req.Replaces != "" && m.noReplacing {
		return acme.Problem{Status: http.StatusConflict, Type: "alreadyReplaced"}
	}
	m.orders = append(m.orders, &mockOrder{at: time.Now(), account: req.Kid, domain: req.Identifiers[0].Value, replaces: req.Replaces, authz: acme.StatusPending})
	defer w.WriteHeader(http.StatusCreated)
	return m.order(w, len(m.orders)-1)
}

func (m *mockAuthority) order(w http.ResponseWriter, id int) acme.Order {
	w.Header().Set("Location", fmt.Sprint(m.url, "/order/", id))
	o := acme.Order{Status: m.orders[id].authz, Authorizations: []string{fmt.Sprint(m.url, "/authz/", id)}, Finalize: fmt.Sprint(m.url, "/finalize/", id)}
	if m.orders[id].cert != nil {
		o.Certificate = fmt.Sprint(m.url, "/cert/", id)
	} else if o.Status == acme.StatusValid {
		o.Status = acme.StatusReady
	}
	return o
}

func (m *mockAuthority) authorization(id int) acme.Authorization {
	z := acme.Authorization{Status: m.orders[id].authz, Identifier: acme.Identifier{Type: "dns", Value: m.orders[id].domain}}
	for _, kind := range []string{"dns-01", "http-01", "tls-alpn-01"} {
		c := acme.Challenge{Type: kind, Token: "token", URL: fmt.Sprint(m.url, "/challenge/", kind, "/", id)}
		if z.Status == acme.StatusInvalid {
			c.Error = &acme.Problem{Type: acme.ProblemTypeConnection, Detail: "Timeout during connect"}
		}
		z.Challenges = append(z.Challenges, c)
	}
	return z
}

func (m *mockAuthority) validate(o *mockOrder, challenge string) {
	if !slices.Contains(m.blocked, challenge) && !slices.Contains(m.blocked, o.domain) && m.reach(o.domain, challenge) {
		o.authz = acme.StatusValid
		return
	}
	o.authz = acme.StatusInvalid
	failed := append(m.failures[o.domain], time.Now())
	m.failures[o.domain] = failed
	if len(failed) > 5 && time.Since(failed[len(failed)-6]) <= time.Hour {
		m.t.Errorf("six validations of %s failed within an hour", o.domain)
	}
}

func (m *mockAuthority) renewalInfo(w http.ResponseWriter, id string) any {
	m.infos++
	for _, o := range m.orders {
		if o.cert != nil && renewalID(m.t, o.cert) == id {
			var info acme.RenewalInfo
			info.SuggestedWindow.Start, info.SuggestedWindow.End = m.window(o.cert)
			w.Header().Set("Retry-After", "10800")
			return info
		}
	}
	return acme.Problem{Status: http.StatusNotFound, Type: "malformed"}
}

func renewalID(t *testing.T, c *x509.Certificate) string {
	id, err := acme.ARIUniqueIdentifier(c)
	check(t, err)
	return id
}

func issue(t *testing.T, name string, public any, from time.Time, life time.Duration) *x509.Certificate {
	template := &x509.Certificate{DNSNames: []string{name}, NotBefore: from, NotAfter: from.Add(life)}
	issuer := &x509.Certificate{SerialNumber: big.NewInt(1), SubjectKeyId: []byte{1}}
	issuer.Subject.CommonName = "mock"
	der, err := x509.CreateCertificate(rand.Reader, template, issuer, public, ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)))
	check(t, err)
	c, err := x509.ParseCertificate(der)
	check(t, err)
	return c
}

// reaching returns a function for mockAuthority.reach, which validates a challenge by calling the relay's handlers.
func reaching(get func(*tls.ClientHelloInfo) (*tls.Certificate, error), answerHTTP http.HandlerFunc) func(domain, challenge string) bool {
	return func(domain, challenge string) bool {
		if challenge == acme.ChallengeTypeTLSALPN01 {
			_, err := get(&tls.ClientHelloInfo{ServerName: domain, SupportedProtos: []string{"acme-tls/1"}})
			return err == nil
		}
		w := httptest.NewRecorder()
		answerHTTP(w, httptest.NewRequest(http.MethodGet, "http://"+domain+":80/.well-known/acme-challenge/token", nil))
		return strings.HasPrefix(w.Body.String(), "token.")
	}
}
