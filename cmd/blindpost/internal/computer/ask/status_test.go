//go:build unix

package ask

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"io"
	"log"
	"math/big"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync/atomic"
	"testing"
	"time"

	"blindpost/internal/test/harness"
	"blindpost/internal/test/rig"
	"blindpost/internal/test/util/shortform"
)

// changingFront terminates TLS in front of a computer's relay, with a certificate that the test replaces.
type changingFront struct {
	authority  rig.Certificate
	current    atomic.Pointer[tls.Certificate]
	handshakes atomic.Int64
	server     *httptest.Server
	// prefix is the sub-path at which the relay is served.
	prefix string
	// unavailable is the body of a 503 with which the relay's /readyz is answered, if it is set.
	unavailable atomic.Pointer[string]
}

func newChangingFront(c *computer, prefix string) *changingFront {
	f := &changingFront{authority: rig.NewCertificate(c.t), prefix: prefix}
	f.current.Store(&f.authority.Pair)
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "https", Host: c.relay.Address})
	proxy.Transport = &http.Transport{TLSClientConfig: c.relay.TLS()}
	f.server = httptest.NewUnstartedServer(http.StripPrefix(prefix, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if body := f.unavailable.Load(); body != nil && r.URL.Path == "/readyz" {
			w.WriteHeader(http.StatusServiceUnavailable)
			_, _ = io.WriteString(w, *body)
			return
		}
		proxy.ServeHTTP(w, r)
	})))
	f.server.Config.ErrorLog = log.New(io.Discard, "", 0)
	f.server.TLS = &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		f.handshakes.Add(1)
		return &tls.Config{Certificates: []tls.Certificate{*f.current.Load()}}, nil
	}}
	f.server.StartTLS()
	c.t.Cleanup(f.server.Close)
	return f
}

// pair pairs a phone that has the app open, and can ring.
func (f *changingFront) pair(c *computer, trust ...string) {
	pair := append([]string{"pair", "--relay", "wss://" + f.server.Listener.Addr().String() + f.prefix + "/v1/ws", "--yes"}, trust...)
	c.newPhone(harness.PhoneOptions{}).Pair(c.start(pair...))
	harness.Eventually(c.t, "a good status", func() bool { return c.start("status").Wait() == 0 })
}

// serve makes the front present a certificate of its authority for an address, which is valid until end.
func (f *changingFront) serve(address net.IP, end time.Time) {
	signer := f.authority.Pair
	template := &x509.Certificate{SerialNumber: big.NewInt(2), NotAfter: end, IPAddresses: []net.IP{address}, DNSNames: []string{"relay.example"}}
	der := must(x509.CreateCertificate(rand.Reader, template, signer.Leaf, signer.Leaf.PublicKey, signer.PrivateKey))
	f.current.Store(&tls.Certificate{Certificate: [][]byte{der}, PrivateKey: signer.PrivateKey})
}

var (
	loopback = net.IPv4(127, 0, 0, 1)
	longAgo  = time.Date(2020, 2, 3, 12, 0, 0, 0, time.UTC)
)

func TestStatusSeesACertificateThatItsConnectionHasOutlived(t *testing.T) {
	t.Parallel()
	c := newComputer(t)
	f := newChangingFront(c, "")
	f.pair(c, "--ca", f.authority.Cert)
	c.start("status").Ends(0).Omits("certificate")

	f.serve(loopback, longAgo)
	c.start("status").Ends(0).Says("connected", `certificate\s+expired\s+on\s+2020-02-03`)
	c.start("status", "--json").Ends(0).Says(`"rings":true`, `"problem":"relay_certificate"`)

	f.serve(net.IPv4(127, 0, 0, 2), f.authority.Pair.Leaf.NotAfter)
	c.start("status").Ends(0).Says(`and\s+not\s+for\s+127\.0\.0\.1`)

	f.serve(loopback, f.authority.Pair.Leaf.NotAfter)
	c.start("status").Ends(0).Omits("certificate")

	other := rig.NewCertificate(t)
	f.current.Store(&other.Pair)
	c.start("status").Ends(0).Says(`not\s+trusted`)

	// A caller without a network must not blame the certificate.
	f.server.Listener.Close()
	c.start("status").Ends(0).Omits("certificate")
}

// The background process reconnects with the roots of an earlier caller.
func TestStatusDoesNotBlameTheCertificateForItsCallersRoots(t *testing.T) {
	t.Parallel()
	c := newComputer(t)
	f := newChangingFront(c, "")
	c.variables = []string{"SSL_CERT_FILE=" + f.authority.Cert}
	f.pair(c)
	c.variables = nil
	c.start("status").Ends(0).Omits("certificate")

	f.serve(loopback, longAgo)
	c.start("status", "--json").Says(`certificate expired`)
}

func TestStatusSeesARelayThatIsNotReady(t *testing.T) {
	t.Parallel()
	for _, prefix := range []string{"", "/relay"} {
		c := newComputer(t)
		f := newChangingFront(c, prefix)
		f.pair(c, "--ca", f.authority.Cert)
		c.start("status").Ends(0).Omits("ready")

		f.unavailable.Store(new("not ready"))
		before := f.handshakes.Load()
		c.start("status").Ends(0).Says("A request may not arrive", `full\s+disk`)
		if made := f.handshakes.Load() - before; made != 1 {
			t.Errorf("status made %d handshakes, want 1", made)
		}
		c.start("status", "--json").Ends(0).Says(`"rings":true`, `"problem":"relay_not_ready"`)

		f.unavailable.Store(new("No server is available to handle this request."))
		c.start("status").Ends(0).Omits("ready")
	}
}

func TestStatusDoesNotCallAHungProcessStopped(t *testing.T) {
	shortform.Skip(t) // each call waits for its timeout
	t.Parallel()
	c := newComputer(t)
	c.pair("phone")
	pid := c.daemon()
	if pid == 0 {
		t.Fatal("no background process runs after the pairing")
	}
	harness.Pause(t, pid)
	c.start("status", "--timeout=1s").Ends(1).Says("Background process +unknown")
}

func TestStatusMakesNoHandshakeWithInsecure(t *testing.T) {
	t.Parallel()
	c := newComputer(t)
	f := newChangingFront(c, "")
	f.pair(c, "--insecure")
	f.serve(loopback, longAgo)
	before := f.handshakes.Load()
	c.start("status").Ends(0).Omits("certificate")
	if made := f.handshakes.Load() - before; made != 0 {
		t.Errorf("status made %d handshakes, want none", made)
	}
}
