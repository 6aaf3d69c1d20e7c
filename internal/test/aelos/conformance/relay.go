package conformance

import (
	"context"
	"crypto/rand"
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"blindpost/internal/test/suite"
	"blindpost/internal/test/util/tcpproxy"
	wire "blindpost/shared/client/aelos"
)

// stepTimeout is how long a peer waits for what has to come. It is never waited
// for in full unless a test fails.
const stepTimeout = 20 * time.Second

// relay is the target as the scenarios see it.
type relay struct {
	Target
	direct  *http.Transport
	secrets *suite.Secrets
	serial  atomic.Int64 // numbers boats, viewers and payloads
}

// newRelay wraps a target. When t ends, it searches the relay's log for secrets.
func newRelay(t *testing.T, target Target) *relay {
	r := &relay{Target: target, secrets: suite.NewSecrets()}
	r.direct = r.transport("")
	if r.Log != nil {
		t.Cleanup(func() { r.secrets.WantSilentLog(t, r.Log()) })
	}
	return r
}

// transport dials the relay, through the TCP address via if that is not empty.
func (r *relay) transport(via string) *http.Transport {
	return &http.Transport{
		TLSClientConfig: r.TLS.Clone(),
		DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
			if via != "" {
				addr = via
			}
			var d net.Dialer
			return d.DialContext(ctx, network, addr)
		},
	}
}

// address is the relay's host and port.
func (r *relay) address() string { return suite.Address(r.URL) }

// proxy starts a TCP proxy in front of the relay, with which a test can break the network.
func (r *relay) proxy(t *testing.T) *tcpproxy.Proxy {
	t.Helper()
	return tcpproxy.New(t, r.address())
}

// dialOptions says how a peer reaches the relay. The zero value is a direct connection.
type dialOptions struct {
	through     *tcpproxy.Proxy
	ignorePings bool // answers no ping
}

// connect opens a connection that has not said hello.
func (r *relay) connect(t *testing.T, name string, l dialOptions) *peer {
	t.Helper()
	transport := r.direct
	if l.through != nil {
		transport = r.transport(l.through.Address())
	}
	p := &peer{t: t, r: r, name: name, inboxGrew: make(chan struct{}, 1)}
	ctx, cancel := context.WithTimeout(context.Background(), stepTimeout)
	defer cancel()
	conn, _, err := wire.Dial(ctx, r.URL, wire.DialOptions{
		Client: &http.Client{Transport: transport},
		Base64: r.Base64,
		OnPing: func() bool { p.pings.Add(1); return !l.ignorePings },
	})
	if err != nil {
		t.Fatalf("failed to connect %s: %v", name, err)
	}
	p.start(conn)
	return p
}

// number returns the next number of this run.
func (r *relay) number() int64 { return r.serial.Add(1) }

// randomPayload returns bytes that stand in for a ciphertext, and registers them as a secret that
// must not appear in the log.
func (r *relay) randomPayload(size int) []byte {
	b := make([]byte, size)
	_, _ = rand.Read(b)
	if size >= 16 {
		r.secrets.Add("a payload", b[:min(size, 48)])
	}
	return b
}
