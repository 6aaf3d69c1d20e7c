//go:build aws

package localaws_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"blindpost/internal/test/emulator/localaws"
	"blindpost/internal/test/harness"
	"blindpost/internal/test/suite"
)

// callbackProxy injects failures into the @connections calls with which the Lambda functions send to
// peers. It sits before the front, the process that holds the WebSockets in place of API Gateway.
type callbackProxy struct {
	proxy *httputil.ReverseProxy
	stop  chan struct{}

	mu    sync.Mutex
	ids   []string // connection ids, in order of first appearance
	fault func(id string) int
	calls atomic.Int64 // counts the failed calls
}

// hang is the status of a call that gets no answer.
const hang = -1

func newCallbackProxy(t *testing.T, front string) *callbackProxy {
	u, err := url.Parse(front)
	if err != nil {
		t.Fatal(err)
	}
	return &callbackProxy{stop: make(chan struct{}), proxy: &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(u) }}}
}

func (w *callbackProxy) ServeHTTP(rw http.ResponseWriter, r *http.Request) {
	_, id, _ := strings.Cut(r.URL.Path, "/@connections/")
	w.mu.Lock()
	known := false
	for _, other := range w.ids {
		known = known || other == id
	}
	if !known {
		w.ids = append(w.ids, id)
	}
	fault := w.fault
	w.mu.Unlock()
	status := 0
	if fault != nil {
		status = fault(id)
	}
	switch status {
	case 0:
		harness.BufferBody(w.proxy).ServeHTTP(rw, r)
	case hang:
		w.calls.Add(1)
		_, _ = io.Copy(io.Discard, r.Body) // else the server does not see the caller hang up
		select {
		case <-r.Context().Done():
		case <-w.stop:
		}
	default:
		w.calls.Add(1)
		rw.WriteHeader(status)
	}
}

// last returns the newest connection id.
func (w *callbackProxy) last() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.ids[len(w.ids)-1]
}

func (w *callbackProxy) set(fault func(id string) int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.fault = fault
}

func openProxied(t *testing.T, p plan) (*front, *callbackProxy) {
	var w *callbackProxy
	p.through = func(t *testing.T, front string) string {
		w = newCallbackProxy(t, front)
		s := httptest.NewServer(w)
		t.Cleanup(func() {
			close(w.stop)
			s.CloseClientConnections()
			s.Close()
		})
		return s.URL
	}
	return open(t, p), w
}

// The phone's numbered messages (letters) arrive in order, however its @connections calls fail.
func TestConnectionsThatFail(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		status  int
		calls   int64 // how many calls fail; 0 means all until the phone reconnects
		offline bool  // the phone counts as gone
	}{
		"429 for a moment": {status: 429, calls: 3},
		"429 for longer":   {status: 429, calls: 25},
		"503":              {status: 503, calls: 4},
		"hangs once":       {status: hang, calls: 1},
		"hangs for longer": {status: hang, calls: 5},
		"410":              {status: 410, offline: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f, w := openProxied(t, plan{ingress: true, stack: localaws.Options{Env: highLimits, IngressAttempts: 10}})
			h, agent := f.household()
			phone := h.dialPhone()
			id := w.last()
			agent.send(h.letter(0))
			phone.wantLetters(0, 0, false)
			w.set(func(other string) int {
				if other != id || (tt.calls > 0 && w.calls.Load() >= tt.calls) {
					return 0
				}
				return tt.status
			})
			for n := 1; n <= 20; n++ {
				agent.send(h.letter(n))
			}
			if tt.offline {
				agent.barrier()
				// The function that drains the mailbox may be another than the one that answered.
				suite.Eventually(t, waitTimeout, "a push to the phone", func() bool { return len(f.Pushes()) > 0 })
				phone = h.dialPhone() // another connection
			}
			// A call that was given up may have got through.
			phone.wantLetters(1, 20, true)
			if w.calls.Load() == 0 {
				t.Error("no fault was injected")
			}
			wantNothingDead(t, f)
		})
	}
}

// Two fronts share the functions, with the agent on one and its phone on the other. When the phone's
// front crashes, the phone gets a push, and no message to it is lost.
func TestTwoFronts(t *testing.T) {
	t.Parallel()
	for _, ingress := range []bool{false, true} {
		t.Run(fmt.Sprintf("ingress=%t", ingress), func(t *testing.T) {
			t.Parallel()
			f := open(t, plan{ingress: ingress, stack: localaws.Options{Env: highLimits}})
			h, agent := f.household()
			other := f.another()
			away := *h
			away.f = other
			phone := away.dialPhone()
			for n := range 20 {
				agent.send(h.letter(n))
			}
			phone.wantLetters(0, 19, false)
			phone.send(letter(h.agent.PublicKey(), 7))
			agent.wantLetters(7, 7, false)

			other.Crash()
			for n := 20; n < 40; n++ {
				agent.send(h.letter(n))
			}
			agent.barrier()
			suite.Eventually(t, waitTimeout, "a push to the phone", func() bool { return len(f.Pushes()) > 0 })
			h.dialPhone().wantLetters(20, 39, true)
			wantNothingDead(t, f)
		})
	}
}

// The logs of the front and the functions contain no secret, payload or token.
func TestNoSecretInTheLog(t *testing.T) {
	f := open(t, plan{stack: localaws.Options{Env: highLimits}})
	h, agent := f.household()
	phone := h.dialPhone()
	agent.send(h.letter(0))
	phone.wantLetters(0, 0, false)
	log := string(f.Log.Bytes())
	if len(log) < 100 {
		t.Fatalf("the log has %d bytes, want at least 100", len(log))
	}
	for _, secret := range []string{"the-secret-of-the-fronts", "letter 0 of a test", "device-token-of-the-phone"} {
		if strings.Contains(log, secret) {
			t.Errorf("the log holds %q", secret)
		}
	}
}
