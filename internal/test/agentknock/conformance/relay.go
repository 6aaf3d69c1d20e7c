package conformance

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"blindpost/internal/test/suite"
	"blindpost/internal/test/util/tcpproxy"
	peer "blindpost/shared/client/agentknock"
)

// stepTimeout is how long a peer waits for what has to come. It is never waited for in
// full unless a test fails.
const stepTimeout = 20 * time.Second

// relay is the target as the scenarios see it.
type relay struct {
	Target
	at      *peer.Relay
	secrets *suite.Secrets
	serial  atomic.Int64
}

// newRelay wraps a target. When t ends, it searches the relay's log for secrets.
func newRelay(t *testing.T, target Target) *relay {
	r := &relay{Target: target, secrets: suite.NewSecrets()}
	r.at = r.over(nil)
	if r.Log != nil {
		t.Cleanup(func() { r.secrets.WantSilentLog(t, r.Log()) })
	}
	return r
}

// over returns the settings for dialing the relay, through the proxy x unless that is nil.
func (r *relay) over(x *tcpproxy.Proxy) *peer.Relay {
	at := &peer.Relay{URL: r.URL, HTTP: r.HTTP, TLS: r.TLS, Locate: r.Locate, Inbox: peer.Published}
	if x != nil {
		at.DialContext = x.DialContext
	}
	return at
}

// address is the relay's host and port.
func (r *relay) address() string { return suite.Address(r.URL) }

// proxy starts a TCP proxy in front of the relay, with which a test can break the network.
func (r *relay) proxy(t *testing.T) *tcpproxy.Proxy {
	t.Helper()
	return tcpproxy.New(t, r.address())
}

// stepContext returns a context that expires after stepTimeout.
func stepContext(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(t.Context()), stepTimeout)
	t.Cleanup(cancel)
	return ctx
}

// newID returns an id with the current time.
func newID() string { return peer.NewID(time.Now()) }

// eventually waits for something that no peer is told about.
func eventually(t *testing.T, what string, happened func() bool) {
	t.Helper()
	suite.Eventually(t, stepTimeout, what, happened)
}
