package push

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptrace"
	"sync"
	"time"

	"blindpost/shared/base/backoff"
)

// streamQueue is a transport that lets only one request for each host wait in net/http for an
// HTTP/2 stream. net/http counts a waiting request as a stream, so it hangs once as many are
// waiting as the server allows (golang/go#70809). APNs allows only one on a new connection, and
// lowers its limit at will.
type streamQueue struct {
	*http.Transport

	mu    sync.Mutex
	hosts map[string]*hostQueue
}

// hostQueue serializes the requests to one host. A request holds the lock from its start until its
// headers are written.
type hostQueue struct {
	lock     chan struct{}
	requests int // the number that hold the lock or wait for it
}

// errResend says that net/http has found it safe to send a request again.
var errResend = errors.New("the server did not process the request")

// streamError has the fields of net/http's internal error for a reset stream, so [errors.As] converts that into it.
type streamError struct {
	StreamID uint32
	Code     uint32
	Cause    error
}

func (streamError) Error() string { return "the stream was reset" }

// mayExceedLimit reports whether the server has reset a stream with PROTOCOL_ERROR. net/http can open a stream just after
// it has acknowledged a lower limit, and RFC 9113, 5.1.2, lets the server answer with that code instead of REFUSED_STREAM.
func mayExceedLimit(err error) bool {
	const protocolError = 1
	reset, ok := errors.AsType[streamError](err)
	// net/http uses the same code for a malformed response, whose push may have rung. Only the text tells them apart.
	return ok && reset.Code == protocolError && reset.Cause != nil && reset.Cause.Error() == "received from peer"
}

// RoundTrip resends requests itself, because a retry inside net/http would bypass the queue.
func (t *streamQueue) RoundTrip(r *http.Request) (*http.Response, error) {
	body := r.Body
	forgives := r.GetBody != nil // only once, because PROTOCOL_ERROR has other causes too
	for try := 0; ; try++ {
		res, err := t.send(r, body)
		if forgives && mayExceedLimit(err) {
			forgives = false
		} else if !errors.Is(err, errResend) {
			return res, err
		}
		if try > 0 {
			if err := backoff.Sleep(r.Context(), backoff.After(try, 100*time.Millisecond, 4*time.Second)); err != nil {
				return nil, err
			}
		}
		if body, err = r.GetBody(); err != nil {
			return nil, err
		}
	}
}

func (t *streamQueue) send(r *http.Request, body io.ReadCloser) (*http.Response, error) {
	unlock, err := t.await(r.Context(), r.URL.Host)
	if err != nil {
		if body != nil {
			_ = body.Close()
		}
		return nil, err
	}
	defer unlock()
	r = r.WithContext(httptrace.WithClientTrace(r.Context(), &httptrace.ClientTrace{WroteHeaders: unlock}))
	r.Body = body
	if r.GetBody != nil {
		// net/http calls GetBody just before it retries. Failing there hands the retry to RoundTrip.
		r.GetBody = func() (io.ReadCloser, error) { return nil, errResend }
	}
	return roundTrip(t.Transport, r)
}

// await takes the lock of a host. unlock may be called more than once.
func (t *streamQueue) await(ctx context.Context, host string) (unlock func(), _ error) {
	at := t.addRequests(host, 1)
	select {
	case at.lock <- struct{}{}:
		return sync.OnceFunc(func() {
			<-at.lock
			t.addRequests(host, -1)
		}), nil
	case <-ctx.Done():
		t.addRequests(host, -1)
		return nil, ctx.Err()
	}
}

// addRequests adjusts a host's request count and returns its queue. It deletes the queue when the
// count reaches 0, because subscriptions can name any number of hosts.
func (t *streamQueue) addRequests(host string, change int) *hostQueue {
	t.mu.Lock()
	defer t.mu.Unlock()
	at := t.hosts[host]
	if at == nil {
		at = &hostQueue{lock: make(chan struct{}, 1)}
		t.hosts[host] = at
	}
	at.requests += change
	if at.requests == 0 {
		delete(t.hosts, host)
	}
	return at
}
