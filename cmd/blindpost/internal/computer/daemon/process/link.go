package process

import (
	"io"
	"net/http"
	"sync"
	"time"

	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
)

// slowDial is how long an attempt to reach the relay may take before it counts as failing. It is below
// [ipc.OutlookWait], so that the first queued notification learns of a firewall that drops packets.
const slowDial = 2 * time.Second

// link tracks the attempts of the background process to connect to its relay.
type link struct {
	mu sync.Mutex
	// dialingSince is zero between attempts.
	dialingSince time.Time
	// hasFailed says that the last attempt got no HTTP response, and wasReached that at least one attempt got one.
	hasFailed, wasReached bool
	// downCause is why the last attempt has made no connection, or nil.
	downCause error
	// socket is the network connection of the latest WebSocket, or nil.
	socket io.Closer
}

// abort closes the connection to the relay without a closing handshake.
func (l *link) abort() {
	l.mu.Lock()
	socket := l.socket
	l.mu.Unlock()
	if socket != nil {
		_ = socket.Close()
	}
}

func (l *link) reachability() ipc.Reachability {
	l.mu.Lock()
	defer l.mu.Unlock()
	isDialing := !l.dialingSince.IsZero()
	switch {
	case l.hasFailed, isDialing && time.Since(l.dialingSince) > slowDial:
		return ipc.RelayUnreachable
	case isDialing, !l.wasReached:
		return ipc.RelayBeingDialed
	}
	return ipc.RelayReached
}

func (l *link) hasEverReached() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.wasReached
}

func (l *link) setDownCause(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.downCause = err
}

// whyDown words why there is no connection. It is empty if there is one, or if the first attempt has only begun.
func (l *link) whyDown() string {
	isUnreachable := l.reachability() == ipc.RelayUnreachable
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.downCause != nil:
		return unreachable(l.downCause).Text
	case isUnreachable:
		return silentText
	}
	return ""
}

// trackedTransport tells a link about each attempt.
type trackedTransport struct {
	link *link
	next http.RoundTripper
}

func (t trackedTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	l := t.link
	l.mu.Lock()
	l.dialingSince = time.Now()
	l.mu.Unlock()

	resp, err := t.next.RoundTrip(req)

	l.mu.Lock()
	defer l.mu.Unlock()
	l.dialingSince = time.Time{}
	l.hasFailed = err != nil
	l.wasReached = l.wasReached || err == nil
	if err == nil && resp.StatusCode == http.StatusSwitchingProtocols {
		l.socket = resp.Body
	}
	return resp, err
}
