package process

import (
	"errors"
	"io"
	"net/http"
	"sync"
	"time"

	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/shared/client/skald"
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
	// lastAttempt is when the last attempt has ended, and wasDropped says that its connection has ended since.
	lastAttempt time.Time
	wasDropped  bool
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

// attemptEnded records the result of an attempt, which is nil for a connection.
func (l *link) attemptEnded(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.downCause = err
	l.lastAttempt = time.Now()
	l.wasDropped = false
}

func (l *link) connectionEnded() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.wasDropped = true
}

// awaitsAttempt reports whether the relay has ended or refused the last connection, and no attempt has ended since a time.
func (l *link) awaitsAttempt(since time.Time) bool {
	isUnreachable := l.reachability() == ipc.RelayUnreachable
	l.mu.Lock()
	defer l.mu.Unlock()
	isInDoubt := l.wasDropped || isRefusal(l.downCause)
	return isInDoubt && !isUnreachable && l.lastAttempt.Before(since)
}

// hasFailedSince reports whether the last attempt has ended after a time, without a connection.
func (l *link) hasFailedSince(since time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.downCause != nil && l.lastAttempt.After(since)
}

// refusal words why the relay has refused the last attempt. It is empty if the relay has not.
func (l *link) refusal() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !isRefusal(l.downCause) {
		return ""
	}
	return unreachable(l.downCause).Text
}

// isRefusal reports whether the relay has answered an attempt to connect with an error.
func isRefusal(cause error) bool {
	e, isFromRelay := errors.AsType[*skald.RelayError](cause)
	return isFromRelay && e.Auth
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
