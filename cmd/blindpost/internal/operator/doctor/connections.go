//go:build !noaws

package doctor

import (
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"blindpost/internal/util/rate"
)

// countedFor is how long a connection may count against connections-per-ip. DynamoDB rounds the end of a window up.
const countedFor = rate.Length + 2*time.Second

// connectionLog records when the checks have connected to the relay, so that they can stay within its limit for one IP
// address. The relay counts in fixed windows whose start is unknown here, so this counts the last minute at any time.
type connectionLog struct {
	now func() time.Time

	mu    sync.Mutex
	times []time.Time // oldest first
}

func (l *connectionLog) add() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.times = append(l.times, l.now())
}

// waitFor returns how long it takes until n more connections are within a limit. The limit 0 allows any number.
func (l *connectionLog) waitFor(n, limit int) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	excess := len(l.times) + min(n, limit) - limit
	if limit == 0 || n == 0 || excess <= 0 {
		return 0
	}
	return max(l.times[excess-1].Add(countedFor).Sub(l.now()), 0)
}

// traffic is what one run of a probe has sent.
type traffic struct {
	log       *connectionLog
	throttled atomic.Bool // a connection got HTTP status 429
}

// countingTransport records the WebSocket upgrades, including those that a client library repeats by itself.
type countingTransport struct {
	next    http.RoundTripper
	traffic *traffic
}

func (c countingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := c.next.RoundTrip(r)
	switch {
	case r.Header.Get("Upgrade") == "":
	case err == nil && resp.StatusCode == http.StatusTooManyRequests: // it belongs to a window that is full anyway
		c.traffic.throttled.Store(true)
	default:
		c.traffic.log.add()
	}
	return resp, err
}
