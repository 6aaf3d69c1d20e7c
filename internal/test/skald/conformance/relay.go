package conformance

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coder/websocket"

	"blindpost/internal/test/suite"
	"blindpost/internal/test/util/seeds"
	"blindpost/internal/test/util/tcpproxy"
	"blindpost/shared/dialect/skald/skaldpb"
)

// waitTimeout is how long a peer waits for an expected frame. Only a failing test waits that long.
const waitTimeout = 20 * time.Second

// rounds is how often a long scenario repeats itself: n times, or a fifth of that with -short.
func rounds(n int) int {
	if testing.Short() {
		return (n + 4) / 5
	}
	return n
}

// seeded returns one of the random sequences of a run.
func seeded(t *testing.T, sequence int) *rand.Rand {
	return rand.New(rand.NewPCG(seeds.First(t), uint64(sequence)))
}

// relay is the target as the scenarios see it.
type relay struct {
	Target
	secrets *suite.Secrets
	direct  *http.Transport
	serial  atomic.Int64 // numbers the peers
}

// newRelay wraps a target, and searches its log for secrets when t ends.
func newRelay(t *testing.T, target Target) *relay {
	r := &relay{Target: target, secrets: suite.NewSecrets()}
	r.direct = r.transport("", "")
	if r.Log != nil {
		t.Cleanup(func() { r.secrets.WantSilentLog(t, r.Log()) })
	}
	return r
}

// transport dials the relay, through the TCP address via if that is not empty,
// from the local IP address from if that is not empty.
func (r *relay) transport(via, from string) *http.Transport {
	return &http.Transport{
		TLSClientConfig: r.TLS.Clone(),
		DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
			if via != "" {
				addr = via
			}
			d := net.Dialer{}
			if from != "" {
				d.LocalAddr = &net.TCPAddr{IP: net.ParseIP(from)}
			}
			return d.DialContext(ctx, network, addr)
		},
	}
}

// address is the relay's host and port.
func (r *relay) address() string { return suite.Address(r.URL) }

// proxy starts a TCP proxy in front of the relay, which a test can freeze or cut.
func (r *relay) proxy(t *testing.T) *tcpproxy.Proxy {
	t.Helper()
	return tcpproxy.New(t, r.address())
}

// httpURL is an address for plain HTTP requests on the relay's host.
func (r *relay) httpURL(path string) string { return "https://" + r.address() + path }

// dialOptions say how a peer reaches the relay. The zero value is a direct connection.
type dialOptions struct {
	through      *tcpproxy.Proxy
	from         string // local IP address
	query        string
	ignoresPings bool                      // answers no ping from the start
	watch        func(*skaldpb.RelayFrame) // see peer.watch
}

// tryDial dials and returns the peer, or the HTTP response of a refusal.
func (r *relay) tryDial(t *testing.T, name string, l dialOptions) (*peer, *http.Response, error) {
	t.Helper()
	transport := r.direct
	switch {
	case l.through != nil:
		transport = r.transport(l.through.Address(), l.from)
	case l.from != "":
		transport = r.transport("", l.from)
	}
	p := newPeer(t, r, name)
	p.ignoresPings.Store(l.ignoresPings)
	p.watch = l.watch
	u := r.URL
	if l.query != "" {
		u += "?" + l.query
	}
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	conn, resp, err := websocket.Dial(ctx, u, &websocket.DialOptions{
		HTTPClient:     &http.Client{Transport: transport},
		OnPingReceived: p.onPing,
	})
	if err != nil {
		return nil, resp, fmt.Errorf("failed to dial: %w", err)
	}
	p.start(conn)
	return p, resp, nil
}

// dial opens a connection and takes the challenge.
func (r *relay) dial(t *testing.T, name string, options ...dialOptions) *peer {
	t.Helper()
	var l dialOptions
	if len(options) > 0 {
		l = options[0]
	}
	p, _, err := r.tryDial(t, name, l)
	if err != nil {
		t.Fatalf("failed to connect %s: %v", name, err)
	}
	p.WantChallenge()
	return p
}

// unauthenticated returns a connection that has read the challenge and sent nothing.
func (r *relay) unauthenticated(t *testing.T) *peer {
	t.Helper()
	return r.dial(t, "stranger")
}

// number returns the next number of this run.
func (r *relay) number() int64 { return r.serial.Add(1) }

// get asks for a plain HTTP page and returns the status.
func (r *relay) get(t *testing.T, path string) int {
	t.Helper()
	transport := r.transport("", "")
	defer transport.CloseIdleConnections()
	client := &http.Client{Transport: transport, Timeout: waitTimeout}
	resp, err := client.Get(r.httpURL(path))
	if err != nil {
		t.Fatalf("GET %s: %v", path, err)
	}
	defer resp.Body.Close()
	return resp.StatusCode
}
