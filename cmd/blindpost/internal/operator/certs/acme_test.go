package certs

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	xacme "golang.org/x/crypto/acme"
	"golang.org/x/crypto/acme/autocert"

	"blindpost/internal/test/util/transcript"
	"blindpost/shared/metrics"
)

func TestACMEFolder(t *testing.T) {
	for directory, want := range map[string]string{
		"https://acme-v02.api.letsencrypt.org/directory":         "acme",
		"https://acme-staging-v02.api.letsencrypt.org/directory": "acme-acme-staging-v02.api.letsencrypt.org-directory",
		"https://ca.home.example:9000/acme/../x/":                "acme-ca.home.example-9000-acme-..-x",
	} {
		if got := acmeFolder(directory); got != want {
			t.Errorf("%s: %s, want %s", directory, got, want)
		}
	}
}

const relayName = "relay.example"

// acmeRelay is the certificates of a relay that uses a mock authority. It runs in fake time.
type acmeRelay struct {
	*Server
	t       *testing.T
	ca      *mockAuthority
	dataDir string
	logged  transcript.Log
	metrics *metrics.Metrics
	stop    func()
}

func testACME(t *testing.T, b mockBehaviour, scenario func(t *testing.T, r *acmeRelay)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		r := &acmeRelay{t: t, ca: newMockAuthority(t, b), dataDir: t.TempDir(), stop: func() {}}
		defer func() { r.stop() }()
		scenario(t, r)
	})
}

// start starts or restarts the relay, and lets half a minute pass.
func (r *acmeRelay) start(domains string, http01 bool) {
	r.stop()
	ctx, cancel := context.WithCancel(r.t.Context())
	var err error
	r.Server, err = Open(ctx, with(r.t, "data-dir="+r.dataDir, "acme-domain="+domains, "acme-directory="+r.ca.url), "", time.Now, textLog(&r.logged))
	check(r.t, err)
	a := r.source.(*acmeCertificates)
	a.transport = r.ca
	if http01 { // the setting would open a real listener
		a.challenges = append(a.challenges, "http-01")
	}
	r.ca.change(func() { r.ca.reach = reaching(a.GetCertificate, a.answerHTTP) })
	r.metrics = metrics.New(metrics.Options{})
	done := make(chan struct{})
	go func() { defer close(done); r.Watch(ctx, r.metrics) }()
	r.stop = func() { cancel(); <-done }
	pass(30 * time.Second)
}

func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func (r *acmeRelay) folder() string { return filepath.Join(r.dataDir, Folder, acmeFolder(r.ca.url)) }

func (r *acmeRelay) leaf() *x509.Certificate {
	r.t.Helper()
	return served(r.t, r.TLS, relayName)
}

func (r *acmeRelay) wantOrders(n int) {
	r.t.Helper()
	if len(r.ca.seen().orders) != n {
		r.t.Fatalf("%d orders, want %d:\n%s", len(r.ca.seen().orders), n, &r.logged)
	}
}

func (r *acmeRelay) wantLogged(text string, n int) {
	r.t.Helper()
	if got := strings.Count(r.logged.String(), text); got != n {
		r.t.Errorf("%q is logged %d times, want %d:\n%s", text, got, n, &r.logged)
	}
}

func rsaOnly(name string) *tls.ClientHelloInfo {
	return &tls.ClientHelloInfo{ServerName: name, CipherSuites: []uint16{tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256}}
}

// Failed orders are retried on a fixed schedule, which neither handshakes nor reloads speed up. The lists give the
// minutes after the first order at which validations fail, without and with HTTP-01 as a second challenge type.
func TestOrdersFollowOneBackOffWhoeverConnects(t *testing.T) {
	for http01, want := range map[bool]string{false: "[0 2 7 17 37 77 137]", true: "[0 0 5 15 35 75 135]"} {
		testACME(t, mockBehaviour{blocked: []string{relayName}}, func(t *testing.T, r *acmeRelay) {
			r.start(relayName+",well.example", http01)
			for range 3 * 60 * 2 {
				if _, err := r.TLS.GetCertificate(rsaOnly(relayName)); err == nil {
					t.Fatal("GetCertificate for the unreachable domain succeeded, want an error")
				}
				if _, err := r.Reread(); err != nil {
					t.Fatal(err)
				}
				pass(30 * time.Second)
			}
			var minutes []int
			for _, at := range r.ca.seen().failures[relayName] {
				minutes = append(minutes, int(at.Sub(r.ca.seen().orders[0].at).Minutes()))
			}
			if fmt.Sprint(minutes) != want {
				t.Errorf("validations failed in the minutes %v, want %s", minutes, want)
			}
			r.wantLogged("could not verify this relay: Timeout during connect", 7)
			served(t, r.TLS, "well.example")
			if n := r.metrics.Series()["certificates_missing"]; n != 1 {
				t.Errorf("certificates_missing = %v, want 1", n)
			}
			r.ca.change(func() { r.ca.blocked = nil })
			pass(time.Hour)
			r.leaf()
			r.wantOrders(9)
		})
	}
}

func TestOneCertificateForEachName(t *testing.T) {
	testACME(t, mockBehaviour{blocked: []string{"tls-alpn-01"}}, func(t *testing.T, r *acmeRelay) {
		r.start("Relay.example,relay.example", true)
		r.logged.Take()
		cert, err := r.TLS.GetCertificate(rsaOnly("RELAY.example."))
		check(t, err)
		if _, ok := cert.PrivateKey.(*ecdsa.PrivateKey); !ok || !cert.Leaf.Equal(r.leaf()) {
			t.Errorf("got a certificate with a %T, want the existing ECDSA certificate", cert.PrivateKey)
		}
		for _, name := range []string{"other.example", "", "localhost", "../relay.example", "a\nb.example"} {
			if _, err := r.TLS.GetCertificate(rsaOnly(name)); err == nil {
				t.Errorf("GetCertificate(%q) succeeded, want an error", name)
			}
		}
		if r.ca.reach(relayName, "tls-alpn-01") || r.ca.reach(relayName, "http-01") || r.logged.String() != "" {
			t.Errorf("a finished challenge is answered, or clients cause log lines:\n%s", &r.logged)
		}
		if !slices.Equal(r.TLS.NextProtos, []string{"http/1.1", "acme-tls/1"}) {
			t.Errorf("NextProtos = %v, want http/1.1 and acme-tls/1", r.TLS.NextProtos)
		}
		r.start(relayName, true)
		r.wantOrders(2) // one for each challenge, and none after the restart
	})
}

func TestRetryAfterIsObeyed(t *testing.T) {
	// Fake time begins on 1 January 2000.
	for header, wait := range map[string]time.Duration{"10800": 3 * time.Hour, "Sat, 01 Jan 2000 05:00:00 GMT": 5 * time.Hour, "999999999": day, "soon": 2 * time.Minute} {
		testACME(t, mockBehaviour{retryAfter: header}, func(_ *testing.T, r *acmeRelay) {
			r.start(relayName, true)
			r.wantLogged("refused a request: too many", 1)
			r.ca.change(func() { r.ca.retryAfter = "" })
			pass(wait - time.Minute)
			r.wantOrders(0)
			pass(2 * time.Minute)
			r.wantOrders(1)
		})
	}
}

// windowAt is a renewal window of an hour that begins at an age of the certificate.
func windowAt(age time.Duration) func(*x509.Certificate) (time.Time, time.Time) {
	return func(c *x509.Certificate) (time.Time, time.Time) {
		return c.NotBefore.Add(age), c.NotBefore.Add(age + time.Hour)
	}
}

func TestTimeOfRenewal(t *testing.T) {
	for name, tt := range map[string]struct {
		mockBehaviour
		age      time.Duration // the renewal comes in the hour after it
		replaces bool
	}{
		"a third is left":          {mockBehaviour{life: 6 * day}, 4 * day, false},
		"30 days are left":         {mockBehaviour{life: 93 * day}, 63 * day, false},
		"suggested earlier":        {mockBehaviour{life: 6 * day, window: windowAt(3 * day)}, 3 * day, true},
		"suggested later":          {mockBehaviour{life: 6 * day, window: windowAt(4*day + 90*time.Minute)}, 4*day + 90*time.Minute, true},
		"suggested too late":       {mockBehaviour{life: 6 * day, window: windowAt(7 * day)}, 4*day + 3*time.Hour, true},
		"always in the past":       {mockBehaviour{window: windowAt(-day)}, minOrderGap, true},
		"replacing is refused":     {mockBehaviour{window: windowAt(day), noReplacing: true}, day, false},
		"the suggestion is broken": {mockBehaviour{life: 3 * day, window: func(*x509.Certificate) (a, b time.Time) { return a, b }}, 2 * day, false},
	} {
		t.Run(name, func(t *testing.T) {
			testACME(t, tt.mockBehaviour, func(t *testing.T, r *acmeRelay) {
				r.start(relayName, false)
				first := r.leaf()
				pass(tt.age - time.Minute)
				r.wantOrders(1)
				pass(time.Hour + 5*time.Minute)
				r.wantOrders(2)
				if next := r.leaf(); next.Equal(first) || !bytes.Equal(next.RawSubjectPublicKeyInfo, first.RawSubjectPublicKeyInfo) {
					t.Error("want a new certificate for the same key")
				}
				if got := r.ca.seen().orders[1].replaces; (got == renewalID(t, first)) != tt.replaces {
					t.Errorf("the order replaces %q; want it to name the first certificate: %v", got, tt.replaces)
				}
				r.wantLogged("level=WARN", 0)
			})
		})
	}
}

func TestRevocationForKeyCompromise(t *testing.T) {
	testACME(t, mockBehaviour{window: windowAt(60 * day)}, func(t *testing.T, r *acmeRelay) {
		r.start(relayName, false)
		first := r.leaf()
		pass(day)
		if r.ca.seen().infos < 8 || r.ca.seen().infos > 10 {
			t.Errorf("got %d requests for renewal information in a day, want 8 to 10 with a Retry-After of 3 hours", r.ca.seen().infos)
		}
		r.ca.change(func() { r.ca.window, r.ca.compromised = windowAt(0), first.RawSubjectPublicKeyInfo })
		pass(3*time.Hour + 10*time.Minute)
		if bytes.Equal(r.leaf().RawSubjectPublicKeyInfo, first.RawSubjectPublicKeyInfo) {
			t.Errorf("the key is still in use:\n%s", &r.logged)
		}
	})
}

// The metrics report the certificate that expires first. One with a lifetime of 6 days expires "soon" in its last
// quarter.
func TestEarliestEndCountsRelativeToTheLifetime(t *testing.T) {
	testACME(t, mockBehaviour{life: 6 * day}, func(t *testing.T, r *acmeRelay) {
		r.start(relayName+",last.example", false)
		r.ca.change(func() { r.ca.blocked = []string{relayName} })
		want := func(days float64, soon bool, warnings int) {
			t.Helper()
			s := r.metrics.Series()
			if math.Abs(s["certificate_remaining_seconds"]/86400-days) > 0.01 || math.Abs(s["certificate_remaining_ratio"]-days/6) > 0.01 ||
				r.metrics.CertificateEndsSoon() != soon || !r.metrics.CertificateEnd().Equal(r.leaf().NotAfter) {
				t.Errorf("want %v days and soon=%v, got %v and %v", days, soon, s, r.metrics.CertificateEndsSoon())
			}
			r.wantLogged("expires soon", warnings)
		}
		want(6, false, 0)
		pass(4*day + 6*time.Hour) // last.example has been renewed
		want(1.75, false, 0)
		pass(12 * time.Hour)
		want(1.25, true, 1)
		r.wantLogged(`from outside" domain=`+relayName+" ends=", 1)
		pass(day + 12*time.Hour)
		want(-0.25, true, 2)
		r.wantLogged("has expired", 1)
		r.ca.change(func() { r.ca.blocked = nil })
		pass(time.Hour + time.Minute)
		if r.metrics.CertificateEndsSoon() || !r.metrics.CertificateEnd().Equal(served(t, r.TLS, "last.example").NotAfter) {
			t.Errorf("CertificateEnd after the renewal = %v, want the expiry of last.example", r.metrics.CertificateEnd())
		}
	})
}

// autocert is the certificate manager of earlier releases, on the relay's folder.
func (r *acmeRelay) autocert() *autocert.Manager {
	m := &autocert.Manager{
		Prompt: autocert.AcceptTOS, Cache: autocert.DirCache(r.folder()), RenewBefore: 2 * time.Hour, // not within a test
		Client: &xacme.Client{DirectoryURL: r.ca.url, HTTPClient: &http.Client{Transport: r.ca}},
	}
	r.ca.change(func() { r.ca.reach = reaching(m.GetCertificate, nil) })
	return m
}

func TestWhatAutocertStoredIsTakenOverAndBack(t *testing.T) {
	modern := &tls.ClientHelloInfo{ServerName: relayName, CipherSuites: []uint16{tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256}}
	for _, hello := range []*tls.ClientHelloInfo{modern, rsaOnly(relayName)} {
		testACME(t, mockBehaviour{life: 3 * day}, func(t *testing.T, r *acmeRelay) {
			stored, err := r.autocert().GetCertificate(hello)
			check(t, err)
			r.start(relayName, false)
			if !r.leaf().Equal(stored.Leaf) {
				t.Error("the stored certificate is not served")
			}
			r.wantOrders(1)
			pass(2*day + time.Hour)
			r.wantOrders(2)
			r.stop()
			back, err := r.autocert().GetCertificate(modern)
			check(t, err)
			if !back.Leaf.Equal(r.leaf()) || len(r.ca.seen().accounts) != 1 {
				t.Errorf("got %d accounts, want 1; a downgrade gets the renewed certificate: %v, want true", len(r.ca.seen().accounts), back.Leaf.Equal(r.leaf()))
			}
		})
	}
}

func TestDamagedFolder(t *testing.T) {
	testACME(t, mockBehaviour{}, func(t *testing.T, r *acmeRelay) {
		r.start(relayName, false)
		account, file := filepath.Join(r.folder(), accountKeyFile), filepath.Join(r.folder(), relayName)
		key, err := os.ReadFile(account)
		check(t, err)
		check(t, os.Truncate(account, 50))
		check(t, os.Remove(file))
		check(t, os.MkdirAll(filepath.Join(file, "in the way"), 0o700))
		r.start(relayName, false)
		r.wantOrders(1)
		r.wantLogged("the stored certificate cannot be used", 1)
		r.wantLogged(accountKeyFile+", line 1: the private key is incomplete", 1)

		check(t, os.WriteFile(account, key, 0o600))
		pass(time.Hour)
		second := r.leaf()
		r.wantLogged("served but not stored", 1)

		check(t, os.RemoveAll(file))
		pass(2 * checkInterval)
		r.start(relayName, false)
		r.wantOrders(2)
		if !r.leaf().Equal(second) || len(r.ca.seen().accounts) != 1 {
			t.Errorf("got %d accounts, want 1, and the second certificate still in use", len(r.ca.seen().accounts))
		}
	})
}

func TestCertificateThatWasUnreadableIsReadAgain(t *testing.T) {
	testACME(t, mockBehaviour{}, func(t *testing.T, r *acmeRelay) {
		r.start(relayName, false)
		first, file := r.leaf(), filepath.Join(r.folder(), relayName)
		check(t, os.Rename(file, file+".away"))
		r.ca.change(func() { r.ca.issueAnother = true })
		r.start(relayName, false)
		r.wantLogged("valid for another.example, not "+relayName, 1)
		check(t, os.Rename(file+".away", file))
		pass(5 * time.Minute)
		r.wantOrders(2)
		if !r.leaf().Equal(first) {
			t.Error("another certificate is served")
		}
	})
}

func TestPlainHTTPIsSentToHTTPS(t *testing.T) {
	for request, want := range map[string]string{
		"GET http://relay.example:80/a?b=c":                     "302 https://relay.example/a?b=c",
		"HEAD http://[::1]:8080/":                               "302 https://[::1]/",
		"POST http://relay.example/":                            "400 ",
		"GET http://relay.example/.well-known/acme-challenge/x": "404 ",
	} {
		method, url, _ := strings.Cut(request, " ")
		w := httptest.NewRecorder()
		new(acmeCertificates).answerHTTP(w, httptest.NewRequest(method, url, nil))
		if got := fmt.Sprint(w.Code, " ", w.Header().Get("Location")); got != want {
			t.Errorf("%s: %s, want %s", request, got, want)
		}
	}
}
