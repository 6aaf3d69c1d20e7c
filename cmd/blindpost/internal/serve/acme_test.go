//go:build pebble

package serve

import (
	"context"
	"crypto/ecdsa"
	"crypto/tls"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"blindpost/cmd/blindpost/internal/certs"
	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/shared/proof/port"
	"blindpost/shared/proof/rig"
	"blindpost/shared/proof/suite"
)

// pebble is a folder with pebble, Let's Encrypt's authority for tests, and its DNS;
// `make test-acme` installs them.
var pebble = flag.String("pebble", "", "folder with pebble and pebble-challtestsrv")

// waitFor waits until a text is in a log.
func waitFor(t *testing.T, log *rig.Log, want string) {
	t.Helper()
	suite.Eventually(t, 30*time.Second, fmt.Sprintf("%q in the log", want), func() bool { return strings.Contains(log.String(), want) })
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
	log              rig.Log
	kill             context.CancelFunc
}

// newAuthority starts one. Without alpn it asks for TLS-ALPN-01 where nothing listens.
func newAuthority(t *testing.T, alpn bool) *authority {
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
	a.relay, a.http01 = port.Reserve(t), port.Reserve(t)
	asked := a.relay
	if !alpn {
		asked = port.Reserve(t)
	}
	config, err := json.Marshal(map[string]any{"pebble": map[string]any{
		"listenAddress": listens, "certificate": a.roots, "privateKey": key, "httpPort": portOf(t, a.http01), "tlsPort": portOf(t, asked),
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
		c.Env, c.Stdout, c.Stderr = append(os.Environ(), "PEBBLE_VA_NOSLEEP=1"), &a.log, &a.log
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
	waitFor(t, &a.log, "ACME directory available at")
	return a
}

// serves runs a relay that gets its certificates from the authority, until stop.
func (a *authority) serves(t *testing.T, dataDir, key string, more ...string) (log *rig.Log, stop func()) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "eab")
	if err := os.WriteFile(file, []byte(key+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	args := append([]string{
		"--listen", a.relay, "--metrics-listen", "off", "--data-dir", dataDir, "--shutdown-spread", "0s", "--acme-domain", "relay.example",
		"--acme-directory", a.directory, "--acme-roots", a.roots, "--acme-eab-key-id", "kid-1", "--acme-eab-key-file", file,
	}, more...)
	log = new(rig.Log)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan int, 1)
	go func() { ended <- Run(ctx, cli.Env{Stdout: log, Stderr: log}, args) }()
	return log, sync.OnceFunc(func() {
		cancel()
		if status := <-ended; status != 0 {
			t.Errorf("serve ended with %d:\n%s", status, log)
		}
	})
}

// issuer names the authority of the certificate that a client of the relay gets.
func (a *authority) issuer(t *testing.T) string {
	t.Helper()
	c, err := tls.Dial("tcp", a.relay, &tls.Config{ServerName: "relay.example", InsecureSkipVerify: true})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	leaf := c.ConnectionState().PeerCertificates[0]
	if _, ok := leaf.PublicKey.(*ecdsa.PublicKey); !ok {
		t.Errorf("the key is a %T", leaf.PublicKey)
	}
	return leaf.Issuer.CommonName
}

const (
	goodBinding  = "zWNDZM6eQGHWpSRTPal5eIUYFTu7EajVIoguysqZ9wG44nMEtx3MUAsUDkMTQ12W"
	otherBinding = "b10lLJs8l1GPIzsLP0s6pMt8O0XVGnfTaCeROxQM0BIt2XrJMDHJZBM5NuQmQJQH"
	fetched      = "there is a certificate by ACME"
)

// TestAuthority gets certificates from pebble.
func TestAuthority(t *testing.T) {
	if *pebble == "" {
		t.Fatal("it needs pebble, a program of Let's Encrypt: `make test-acme` installs it and runs this")
	}
	t.Run("TLS-ALPN-01 at the start, and from the folder", func(t *testing.T) {
		a, dir := newAuthority(t, true), t.TempDir()
		log, stop := a.serves(t, dir, goodBinding)
		defer stop()
		waitFor(t, log, fetched) // no client has come yet
		if got := a.issuer(t); !strings.HasPrefix(got, "Pebble") {
			t.Errorf("the certificate is issued by %s", got)
		}
		if n := strings.Count(a.log.String(), "Issued certificate serial"); n != 1 {
			t.Errorf("%d certificates were issued", n)
		}
		stop()
		a.kill()
		log, stop = a.serves(t, dir, goodBinding)
		defer stop()
		waitFor(t, log, fetched)
		if got := a.issuer(t); !strings.HasPrefix(got, "Pebble") {
			t.Errorf("without the authority, the certificate is issued by %s", got)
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
			t.Errorf("it is said %d times:\n%s", n, log)
		}
		if got := a.issuer(t); !strings.HasPrefix(got, "Pebble") {
			t.Errorf("the certificate is issued by %s", got)
		}
	})
	t.Run("an account of somebody else", func(t *testing.T) {
		a := newAuthority(t, true)
		log, stop := a.serves(t, t.TempDir(), otherBinding)
		defer stop()
		waitFor(t, log, "failed to get a certificate by ACME")
		if !strings.Contains(log.String(), "the ACME authority refuses a request: ") || strings.Contains(log.String(), otherBinding) {
			t.Errorf("the log is\n%s", log)
		}
	})
}
