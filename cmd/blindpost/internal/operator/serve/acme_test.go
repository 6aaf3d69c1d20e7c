//go:build pebble

package serve

import (
	"context"
	"crypto/ecdsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/crypto/acme"
	"golang.org/x/crypto/acme/autocert"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/operator/certs"
	"blindpost/internal/test/suite"
	"blindpost/internal/test/util/transcript"
	"blindpost/internal/util/port"
)

// pebble is a folder with pebble, Let's Encrypt's authority for tests, and its DNS;
// `make test-interop` installs them.
var pebble = flag.String("pebble", "", "folder with pebble and pebble-challtestsrv")

// waitFor waits until a text is in a log.
func waitFor(t *testing.T, log *transcript.Log, want string) {
	t.Helper()
	suite.Eventually(t, 30*time.Second, fmt.Sprintf("%q in the log", want), func() bool { return strings.Contains(log.String(), want) })
}

func waitForCertificates(t *testing.T, log *transcript.Log, n int) {
	t.Helper()
	suite.Eventually(t, time.Minute, fmt.Sprint(n, " certificates"), func() bool { return strings.Count(log.String(), fetched) >= n })
}

// portOf is the port of an address.
func portOf(t *testing.T, address string) int {
	t.Helper()
	a, err := netip.ParseAddrPort(address)
	if err != nil {
		t.Fatal(err)
	}
	return int(a.Port())
}

// authority is a running pebble. It asks at the relay's ports in the place of 443 and 80.
type authority struct {
	directory, roots string
	relay, http01    string
	management       string
	log              transcript.Log
	kill             context.CancelFunc
}

// newAuthority starts pebble. If alpn is false, it validates TLS-ALPN-01 at a closed port, so that this challenge
// fails.
func newAuthority(t *testing.T, alpn bool) *authority {
	t.Helper()
	return newAuthorityWith(t, alpn, nil)
}

// newAuthorityWith is newAuthority with profiles. For an order that names none, pebble picks one at random.
func newAuthorityWith(t *testing.T, alpn bool, profiles map[string]any) *authority {
	t.Helper()
	dir := t.TempDir()
	a := &authority{roots: filepath.Join(dir, "cert.pem")}
	key := filepath.Join(dir, "key.pem")
	certPEM, keyPEM, err := certs.MakeSelfSigned([]string{"localhost"}, time.Now())
	if err := errors.Join(err, os.WriteFile(a.roots, certPEM, 0o600), os.WriteFile(key, keyPEM, 0o600)); err != nil {
		t.Fatal(err)
	}
	listens := port.Reserve(t)
	a.directory = fmt.Sprintf("https://localhost:%d/dir", portOf(t, listens))
	a.relay = port.Reserve(t)
	a.http01 = port.Reserve(t)
	a.management = port.Reserve(t)
	asked := a.relay
	if !alpn {
		asked = port.Reserve(t)
	}
	config, err := json.Marshal(map[string]any{"pebble": map[string]any{
		"listenAddress": listens, "managementListenAddress": a.management, "profiles": profiles,
		"certificate": a.roots, "privateKey": key, "httpPort": portOf(t, a.http01), "tlsPort": portOf(t, asked),
		"externalAccountBindingRequired": true, "externalAccountMACKeys": map[string]string{"kid-1": goodBinding},
	}})
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, "pebble.json")
	if err := os.WriteFile(file, config, 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	dns, management := port.Reserve(t), port.Reserve(t)
	start := func(name string, args ...string) func() {
		c := exec.CommandContext(ctx, filepath.Join(*pebble, name), args...)
		c.Env = append(os.Environ(), "PEBBLE_VA_NOSLEEP=1")
		c.Stdout = &a.log
		c.Stderr = &a.log
		if err := c.Start(); err != nil {
			t.Fatal(err)
		}
		return func() { _ = c.Wait() } // it was killed
	}
	waitDNS := start("pebble-challtestsrv", "-http01", "", "-https01", "", "-tlsalpn01", "", "-doh", "", "-defaultIPv6", "", "-dnsserver", dns, "-management", management)
	waitPebble := start("pebble", "-config", file, "-dnsserver", dns)
	a.kill = func() {
		stop()
		waitDNS()
		waitPebble()
	}
	t.Cleanup(a.kill)
	// Both say that they listen before they do.
	for _, address := range []string{listens, a.management, dns} {
		suite.Eventually(t, 30*time.Second, "pebble at "+address, func() bool {
			c, err := net.Dial("tcp", address)
			return err == nil && c.Close() == nil
		})
	}
	return a
}

// serves runs a relay that gets its certificates from the authority, until stop.
func (a *authority) serves(t *testing.T, dataDir, key string, more ...string) (log *transcript.Log, stop func()) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "eab")
	if err := os.WriteFile(file, []byte(key+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	args := append([]string{
		"--listen", a.relay, "--metrics-listen", "off", "--data-dir", dataDir, "--shutdown-spread", "0s", "--acme-domain", "relay.example",
		"--acme-directory", a.directory, "--acme-roots", a.roots, "--acme-eab-key-id", "kid-1", "--acme-eab-key-file", file,
	}, more...)
	log = new(transcript.Log)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan int, 1)
	go func() { ended <- Run(ctx, cli.Env{Stdout: log, Stderr: log}, args) }()
	return log, sync.OnceFunc(func() {
		cancel()
		if status := <-ended; status != 0 {
			t.Errorf("serve exited with %d, want 0:\n%s", status, log)
		}
	})
}

// leaf is the certificate that a client gets. With suites, the client speaks TLS 1.2 only.
func (a *authority) leaf(name string, suites ...uint16) (*x509.Certificate, error) {
	config := &tls.Config{ServerName: name, InsecureSkipVerify: true, CipherSuites: suites}
	if len(suites) > 0 {
		config.MaxVersion = tls.VersionTLS12
	}
	c, err := tls.Dial("tcp", a.relay, config)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	return c.ConnectionState().PeerCertificates[0], nil
}

// issuer names the authority of the certificate that a client of the relay gets.
func (a *authority) issuer(t *testing.T) string {
	t.Helper()
	leaf, err := a.leaf("relay.example")
	if err != nil {
		t.Fatal(err)
	}
	if _, ok := leaf.PublicKey.(*ecdsa.PublicKey); !ok {
		t.Errorf("the key is a %T, want ECDSA", leaf.PublicKey)
	}
	return leaf.Issuer.CommonName
}

// wantLogged checks how often pebble has logged a text.
func (a *authority) wantLogged(t *testing.T, text string, want int) {
	t.Helper()
	waitFor(t, &a.log, text)
	if n := strings.Count(a.log.String(), text); n != want {
		t.Errorf("pebble logged %q %d times, want %d", text, n, want)
	}
}

// client is an HTTP client that trusts pebble.
func (a *authority) client(t *testing.T) *http.Client {
	t.Helper()
	text, err := os.ReadFile(a.roots)
	roots := x509.NewCertPool()
	if err != nil || !roots.AppendCertsFromPEM(text) {
		t.Fatalf("no roots: %v", err)
	}
	return &http.Client{Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: roots}}}
}

// askForRenewal puts the renewal window of a certificate into the past, as before a revocation.
func (a *authority) askForRenewal(t *testing.T, leaf *x509.Certificate) {
	t.Helper()
	body := fmt.Sprintf(`{"Certificate": %q, "ARIResponse": %q}`, certs.EncodePEM("CERTIFICATE", leaf.Raw),
		`{"suggestedWindow": {"start": "2020-01-01T00:00:00Z", "end": "2020-01-02T00:00:00Z"}}`)
	resp, err := a.client(t).Post(fmt.Sprintf("https://localhost:%d/set-renewal-info/", portOf(t, a.management)), "application/json", strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		t.Fatalf("got the status %s, want 200", resp.Status)
	}
}

// storeAsReleased fills a data folder by autocert, as the releases that used it did.
func (a *authority) storeAsReleased(t *testing.T, dataDir string) *x509.Certificate {
	t.Helper()
	key, err := base64.RawURLEncoding.DecodeString(goodBinding)
	if err != nil {
		t.Fatal(err)
	}
	folder := "acme-" + strings.NewReplacer("https://", "", ":", "-", "/", "-").Replace(a.directory)
	m := &autocert.Manager{
		Prompt: autocert.AcceptTOS, Cache: autocert.DirCache(filepath.Join(dataDir, certs.Folder, folder)),
		ExternalAccountBinding: &acme.ExternalAccountBinding{KID: "kid-1", Key: key},
		Client:                 &acme.Client{DirectoryURL: a.directory, HTTPClient: a.client(t)},
	}
	l, err := net.Listen("tcp", a.relay)
	if err != nil {
		t.Fatal(err)
	}
	srv := &http.Server{TLSConfig: m.TLSConfig()}
	defer srv.Close()
	go func() { _ = srv.ServeTLS(l, "", "") }()
	leaf, err := a.leaf("relay.example")
	if err != nil {
		t.Fatal(err)
	}
	return leaf
}

const (
	goodBinding  = "zWNDZM6eQGHWpSRTPal5eIUYFTu7EajVIoguysqZ9wG44nMEtx3MUAsUDkMTQ12W"
	otherBinding = "b10lLJs8l1GPIzsLP0s6pMt8O0XVGnfTaCeROxQM0BIt2XrJMDHJZBM5NuQmQJQH"
	fetched      = "using an ACME certificate"
)

// TestAuthority gets certificates from pebble.
func TestAuthority(t *testing.T) {
	if *pebble == "" {
		t.Fatal("it needs pebble, a program of Let's Encrypt: `make test-interop` installs it and runs this")
	}
	t.Run("TLS-ALPN-01 at the start, and from the folder", func(t *testing.T) {
		a, dir := newAuthority(t, true), t.TempDir()
		log, stop := a.serves(t, dir, goodBinding)
		defer stop()
		waitFor(t, log, fetched) // no client has come yet
		if got := a.issuer(t); !strings.HasPrefix(got, "Pebble") {
			t.Errorf("the certificate is issued by %s, want Pebble", got)
		}
		if n := strings.Count(a.log.String(), "Issued certificate serial"); n != 1 {
			t.Errorf("%d certificates were issued, want 1", n)
		}
		stop()
		a.kill()
		log, stop = a.serves(t, dir, goodBinding)
		defer stop()
		waitFor(t, log, fetched)
		if got := a.issuer(t); !strings.HasPrefix(got, "Pebble") {
			t.Errorf("without the authority, the certificate is issued by %s, want Pebble", got)
		}
	})
	t.Run("HTTP-01, after the authority has said why not TLS-ALPN-01", func(t *testing.T) {
		a := newAuthority(t, false)
		log, stop := a.serves(t, t.TempDir(), goodBinding, "--acme-http-listen", a.http01)
		defer stop()
		waitFor(t, log, fetched)
		for _, want := range []string{"the ACME authority could not verify this relay: ", "Failed to connect to 127.0.0.1:", `"domain":"relay.example"`, `"challenge":"tls-alpn-01"`} {
			if !strings.Contains(log.String(), want) {
				t.Errorf("no %q in\n%s", want, log)
			}
		}
		if n := strings.Count(log.String(), "could not verify"); n != 1 {
			t.Errorf("the failed validation was logged %d times, want once:\n%s", n, log)
		}
		if got := a.issuer(t); !strings.HasPrefix(got, "Pebble") {
			t.Errorf("the certificate is issued by %s, want Pebble", got)
		}
	})
	for challenge, alpn := range map[string]bool{"TLS-ALPN-01": true, "HTTP-01": false} {
		t.Run("an IP address beside a name, by "+challenge, func(t *testing.T) {
			profiles := map[string]any{"shortlived": map[string]any{"validityPeriod": 160 * 3600}}
			for i := range 20 { // so that an order without a profile hardly gets the right one by chance
				profiles[fmt.Sprint("long", i)] = map[string]any{"validityPeriod": 90 * 24 * 3600}
			}
			a, dir := newAuthorityWith(t, alpn, profiles), t.TempDir()
			flags := []string{"--acme-domain", "127.0.0.1"}
			if !alpn {
				flags = append(flags, "--acme-http-listen", a.http01)
			}
			for range 2 { // the second start has only the folder
				log, stop := a.serves(t, dir, goodBinding, flags...)
				defer stop()
				waitForCertificates(t, log, 2)
				leaf, err := a.leaf("") // a client that dials an address sends no name
				if err != nil {
					t.Fatal(err)
				}
				if lifetime := leaf.NotAfter.Sub(leaf.NotBefore); leaf.VerifyHostname("127.0.0.1") != nil || lifetime > 160*time.Hour {
					t.Errorf("the certificate is for %v %v and lasts %v, want 127.0.0.1 and at most 160h", leaf.DNSNames, leaf.IPAddresses, lifetime)
				}
				if leaf, err := a.leaf("relay.example"); err != nil || leaf.VerifyHostname("relay.example") != nil {
					t.Errorf("no certificate for the name: %v", err)
				}
				stop()
				a.kill()
			}
		})
	}
	t.Run("clients start no order", func(t *testing.T) {
		a := newAuthority(t, false)
		log, stop := a.serves(t, t.TempDir(), goodBinding)
		defer stop()
		waitFor(t, log, "failed to get an ACME certificate")
		for _, suites := range [][]uint16{nil, {tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256}} {
			if _, err := a.leaf("relay.example", suites...); err == nil {
				t.Error("the handshake succeeded although no certificate was issued, want an error")
			}
		}
		a.wantLogged(t, "Added order", 1)
	})
	t.Run("one certificate for each name", func(t *testing.T) {
		a := newAuthority(t, true)
		log, stop := a.serves(t, t.TempDir(), goodBinding, "--acme-domain", "second.example")
		defer stop()
		waitForCertificates(t, log, 2)
		for _, name := range []string{"relay.example", "second.example"} {
			if leaf, err := a.leaf(name); err != nil || leaf.VerifyHostname(name) != nil {
				t.Errorf("no certificate for %s: %v", name, err)
			}
			if _, err := a.leaf(name, tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256); err == nil {
				t.Errorf("%s has an RSA certificate too", name)
			}
		}
		a.wantLogged(t, "Issued certificate serial", 2)
	})
	t.Run("what a release stored is served, and replaced when the authority asks", func(t *testing.T) {
		a, dir := newAuthority(t, true), t.TempDir()
		stored := a.storeAsReleased(t, dir)
		a.askForRenewal(t, stored)
		log, stop := a.serves(t, dir, goodBinding)
		defer stop()
		// Pebble lets only the account that ordered a certificate replace it.
		a.wantLogged(t, "is a replacement of", 1)
		waitForCertificates(t, log, 2) // the stored one and its successor
		if leaf, err := a.leaf("relay.example"); err != nil || leaf.Equal(stored) {
			t.Errorf("no new certificate is served: %v", err)
		}
		a.wantLogged(t, "accounts in memory", 1)
	})
	t.Run("an account of somebody else", func(t *testing.T) {
		a := newAuthority(t, true)
		log, stop := a.serves(t, t.TempDir(), otherBinding)
		defer stop()
		waitFor(t, log, "failed to get an ACME certificate")
		if !strings.Contains(log.String(), "the ACME authority refused a request: ") || strings.Contains(log.String(), otherBinding) {
			t.Errorf("want the log to have the refusal but not the key, got:\n%s", log)
		}
	})
}
