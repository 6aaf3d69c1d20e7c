package process

import (
	"context"
	"crypto/tls"
	"errors"
	"net/http"
	"slices"
	"sync"
	"time"

	"blindpost/cmd/blindpost/internal/cli/dial"
	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
)

// routeTimeout is how long an attempt with one caller's settings may keep those of the others waiting.
const routeTimeout = 3 * time.Second

// routes are the network settings with which the process may connect. The latest caller's come first. Those of
// the other open calls follow, so that one caller's wrong proxy cuts nobody else off.
type routes struct {
	mu sync.Mutex
	// latest is from the latest caller, lastWorking made the last connection, and own is from this process's
	// environment.
	latest, lastWorking, own ipc.Network
	open                     []ipc.Network
	// proxy is the host through which the last connection went, if any.
	proxy string
	// abort ends the attempt that is under way.
	abort context.CancelFunc
}

func newRoutes(own ipc.Network) *routes {
	return &routes{latest: own, lastWorking: own, own: own, abort: func() {}}
}

// enter adds the settings of a call, and reports whether they differ from those of the call before.
func (r *routes) enter(n ipc.Network) (differs bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	differs = n != r.latest
	if differs {
		r.abort()
	}
	r.latest = n
	r.open = append(r.open, n)
	return differs
}

func (r *routes) leave(n ipc.Network) {
	r.mu.Lock()
	defer r.mu.Unlock()
	i := slices.Index(r.open, n)
	r.open = slices.Delete(r.open, i, i+1)
	if len(r.open) > 0 {
		r.latest = r.open[len(r.open)-1]
	}
}

func (r *routes) lastProxy() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.proxy
}

// next returns the settings that have not failed yet, in the order to try them; if there are none, the error of
// the latest caller's.
func (r *routes) next(failed map[ipc.Network]error, abort context.CancelFunc) (left []ipc.Network, _ error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.abort = abort
	for _, n := range slices.Backward(slices.Concat([]ipc.Network{r.own, r.lastWorking}, r.open, []ipc.Network{r.latest})) {
		if failed[n] == nil && !slices.Contains(left, n) {
			left = append(left, n)
		}
	}
	return left, failed[r.latest]
}

// router makes the request that opens a connection to the relay.
type router struct {
	routes *routes
	tls    *tls.Config
}

// RoundTrip tries each set of proxy and certificate settings until one gets a response. An attempt that a new caller
// has aborted does not count as failed.
func (t router) RoundTrip(req *http.Request) (*http.Response, error) {
	for failed := map[ipc.Network]error{}; req.Context().Err() == nil; {
		// A connection that was upgraded no longer depends on the context of its request.
		ctx, cancel := context.WithCancelCause(req.Context())
		left, err := t.routes.next(failed, func() { cancel(nil) })
		if len(left) == 0 {
			cancel(nil)
			return nil, err
		}
		transport := left[0].Transport(t.tls)
		slow := time.AfterFunc(routeTimeout, func() { cancel(context.DeadlineExceeded) })
		if len(left) == 1 {
			slow.Stop()
		}
		resp, err := transport.RoundTrip(req.WithContext(ctx))
		slow.Stop()
		proxy := left[0].ProxyFor(req.URL.String())
		if err == nil {
			t.routes.mu.Lock()
			t.routes.lastWorking = left[0]
			t.routes.proxy = proxy
			t.routes.mu.Unlock()
			return resp, nil
		}
		transport.CloseIdleConnections() // net/http goes on dialling for a request that has given up
		if ofProxy := dial.AsProxyError(err, proxy); ofProxy != nil {
			err = ofProxy
		}
		if !errors.Is(context.Cause(ctx), context.Canceled) {
			failed[left[0]] = err
		}
		cancel(nil)
	}
	return nil, context.Cause(req.Context())
}
