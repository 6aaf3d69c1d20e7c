package scenarios

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"
)

// post begins a request from an address, without its body.
func (w *world) post(from, path string, size int) (net.Conn, *bufio.Reader) {
	w.T.Helper()
	nc, ok := w.Pipes.Dial("127.0.0.1")
	if !ok {
		w.T.Fatal("the relay is not listening")
	}
	w.T.Cleanup(func() { _ = nc.Close() })
	_, err := fmt.Fprintf(nc, "POST %s HTTP/1.1\r\nHost: relay\r\nX-Forwarded-Proto: https\r\nX-Forwarded-For: %s\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n", path, from, size)
	w.must(err)
	return nc, bufio.NewReader(nc)
}

func (w *world) wantStatus(r *bufio.Reader, status int) {
	w.T.Helper()
	res, err := http.ReadResponse(r, nil)
	w.must(err)
	defer res.Body.Close()
	if res.StatusCode != status {
		w.T.Errorf("the answer is %s, want %d", res.Status, status)
	}
}

// A client that slowly sends an oversized body receives the refusal instead of being disconnected.
func TestKnockRefusedBody(t *testing.T) {
	inBubble(t, func(_ *testing.T, w *world) {
		const size = 400 << 10
		nc, answer := w.post("198.18.0.1", "/v1/device/"+newID()+"/claim", size)
		go func() {
			for range 8 {
				if _, err := nc.Write([]byte(strings.Repeat(" ", size/8))); err != nil {
					w.T.Errorf("writing the body failed: %v", err)
					return
				}
				time.Sleep(700 * time.Millisecond)
			}
		}()
		w.wantStatus(answer, http.StatusRequestEntityTooLarge)
		w.Sleep(6 * time.Second)
	})
}

// What is refused before its body is read is answered at once, and does not hold its
// connection for long.
func TestKnockRefusedBeforeItsBody(t *testing.T) {
	// net/http sleeps for a fixed time (rstAvoidanceDelay) before it closes a connection with an unread body, so that no
	// reset discards its answer. That includes a body whose reading has timed out.
	const resetAvoidance = 500 * time.Millisecond
	const longest = 7*time.Second + resetAvoidance
	inBubble(t, func(_ *testing.T, w *world) {
		device := newID()
		for _, c := range []struct {
			path   string
			status int
		}{
			{"/", http.StatusNotFound},
			{"/v1/device/" + device, http.StatusNotFound},
			{"/v1/device/nobody/claim", http.StatusBadRequest},
			{"/v1/device/" + device + "/push", http.StatusUnauthorized},
		} {
			began := time.Now()
			_, answer := w.post("198.18.0.2", c.path, 1000)
			w.wantStatus(answer, c.status)
			if took := time.Since(began); took > 0 {
				w.T.Errorf("%s is answered after %v, want no delay", c.path, took)
			}
			if _, err := io.Copy(io.Discard, answer); err != nil {
				w.T.Errorf("%s: reading to the end of the connection: %v", c.path, err)
			}
			if took := time.Since(began); took > longest {
				w.T.Errorf("%s holds its connection for %v, want at most %v", c.path, took, longest)
			}
		}
	})
}

// A claim counts towards the rate limit before its body arrives. Otherwise slow claims could each
// hold a connection for half a minute.
func TestKnockSlowClaims(t *testing.T) {
	inBubble(t, func(_ *testing.T, w *world) {
		for range 30 {
			w.post("198.18.0.3", "/v1/device/"+newID()+"/claim", 1000)
		}
		w.Settle()
		began := time.Now()
		for range 5 {
			_, answer := w.post("198.18.0.3", "/v1/device/"+newID()+"/claim", 1000)
			w.wantStatus(answer, http.StatusTooManyRequests)
		}
		if took := time.Since(began); took > 0 {
			w.T.Errorf("the excess claims are refused after %v, want no delay", took)
		}
		_, answer := w.post("198.18.0.4", "/v1/device/"+newID()+"/claim", 0)
		w.wantStatus(answer, http.StatusBadRequest)
	})
}
