package bridge

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/cmd/blindpost/internal/computer/daemon"
	"blindpost/internal/app/inbox"
	"blindpost/internal/test/util/alloctest"
)

// numbered joins count copies of a format, each with its number.
func numbered(format string, count int) string {
	items := make([]string, count)
	for i := range items {
		items[i] = fmt.Sprintf(format, i)
	}
	return strings.Join(items, ",")
}

// largeRequests have about size bytes each, of the kind that costs a parser most.
func largeRequests(size int) map[string]string {
	fill := func(unit string) string { return strings.Repeat(unit, size/len(unit)) }
	publish := func(member string) string { return "POST /\n\n" + `{"topic":"t","title":"m",` + member + "}" }
	webhook := func(alerts string) string { return "POST /t?template=alertmanager\n\n" + `{"alerts":[` + alerts + "]}" }
	depth := size / 1000
	return map[string]string{
		"unknown values":  publish(`"x":[` + fill("0,") + "0]"),
		"unknown members": publish(numbered(`"%06d":0`, size/11)),
		"tags":            publish(`"tags":[` + fill(`"a",`) + "0]"),
		"nested arrays":   publish(`"message":` + strings.Repeat("[0,", depth) + `"` + fill("a") + `"` + strings.Repeat("]", depth)),
		"an object":       publish(`"message":{"x":[` + fill("0,") + "0]}"),
		"actions":         publish(`"actions":[` + fill("{},") + "{}]"),
		"actions as text": publish(`"actions":"a` + fill(";") + `"`),
		"apostrophes":     publish(`"actions":"a,` + strings.Repeat(" ", size/2) + "a" + strings.Repeat("'", size/2) + `"`),
		"lines":           publish(`"message":"` + fill(`\r`) + `a"`),
		"alert names":     webhook(numbered(`{"labels":{"alertname":"%06d"}}`, size/34)),
		"empty alerts":    webhook(fill("{},") + "{}"),
		"labels":          webhook(`{"labels":{` + numbered(`"%06d":""`, size/12) + "}}"),
		"webhook members": "POST /t\n\n" + `{"text":"m",` + numbered(`"%06d":{"a":0}`, size/17) + "}",
		"plain lines":     "POST /t\n\n\r" + fill("\n") + "a",
	}
}

func TestMemoryFollowsTheRequest(t *testing.T) {
	const size = 400_000
	for name, request := range largeRequests(size) {
		t.Run(name, func(t *testing.T) {
			b := newBench(1)
			alloctest.AtMost(t, 30*size, func() {
				if w := b.do(request); w.Code != http.StatusOK || w.Body.Len() > size {
					t.Errorf("the response has status %d and %d bytes: %.200s, want 200 and at most %d bytes", w.Code, w.Body.Len(), w.Body, size)
				}
			})
		})
	}
}

func BenchmarkLargeRequests(b *testing.B) {
	for _, size := range []int{340_000, 3_400_000} {
		for name, request := range largeRequests(size) {
			b.Run(fmt.Sprint(name, "/", size), func(b *testing.B) {
				for b.Loop() {
					newBench(1).do(request)
				}
			})
		}
	}
}

// filler is endless text.
type filler struct{}

var fillerLines = strings.Repeat("a line of the log\n", 2000)

func (filler) Read(p []byte) (int, error) { return copy(p, fillerLines), nil }

func post(h *handler, body io.Reader) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest(http.MethodPost, "/t?auth="+testToken, body))
	return w
}

func TestATextIsReadToItsEnd(t *testing.T) {
	b := newBench(1)
	alloctest.AtMost(t, 32<<20, func() {
		post(b.handler, io.MultiReader(io.LimitReader(filler{}, 257<<20), strings.NewReader("the true end")))
	})
	if len(b.sent) != 1 || !strings.HasSuffix(b.sent[0].Body, "the true end") {
		t.Errorf("the phone lacks the end: %s", &b.log)
	}
}

// pipes is a listener within a synctest bubble.
type pipes chan net.Conn

func (p pipes) Addr() net.Addr { return &net.TCPAddr{} }

func (p pipes) Close() error {
	close(p)
	return nil
}

func (p pipes) Accept() (net.Conn, error) {
	if conn, ok := <-p; ok {
		return conn, nil
	}
	return nil, net.ErrClosed
}

// publisher sends a body through the real server, in pieces with a pause after each.
type publisher struct {
	written, status atomic.Int64
}

func (p pipes) publish(pieces int, piece string, pause time.Duration) *publisher {
	client, server := net.Pipe()
	p <- server
	pub := new(publisher)
	go func() {
		defer client.Close()
		fmt.Fprintf(client, "POST /t?auth=%s HTTP/1.1\r\nHost: bridge\r\nContent-Length: %d\r\n\r\n", testToken, pieces*len(piece))
		for i := range pieces {
			if i > 0 {
				time.Sleep(pause)
			}
			n, _ := io.WriteString(client, piece)
			pub.written.Add(int64(n))
		}
		if response, err := http.ReadResponse(bufio.NewReader(client), nil); err == nil {
			pub.status.Store(int64(response.StatusCode))
			_ = response.Body.Close()
		}
	}()
	return pub
}

// Long bodies share a memory budget. When slow senders have used it up, a short message must still pass at once, and a
// long one must wait without timing out.
func TestPublishersTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		accept := func(context.Context, inbox.Notification, daemon.Options) (daemon.Receipt, error) {
			return daemon.Receipt{}, nil
		}
		server := newServer(newHandler(testToken, 0, accept, t.Logf))
		listener := make(pipes)
		go func() { _ = server.Serve(listener) }()
		defer server.Close()
		wantAnswer := func(what string, p *publisher) {
			t.Helper()
			synctest.Wait()
			if got := p.status.Load(); got != http.StatusOK {
				t.Errorf("%s has the status %d, want 200", what, got)
			}
		}
		step := strings.Repeat("a", stepBytes)
		slow := []*publisher{listener.publish(5, step, 25*time.Second)}
		synctest.Wait()
		wantAnswer("a long message beside a slow one", listener.publish(1, step, 0))

		for len(slow) < budgetBytes/textBytes {
			slow = append(slow, listener.publish(5, step, 25*time.Second))
		}
		synctest.Wait()
		waiting := listener.publish(1, step, 0)
		wantAnswer("an alert beside a full budget", listener.publish(1, "fire", 0))
		time.Sleep(3 * requestTime)
		if waiting.written.Load() > 0 {
			t.Error("a body beyond the budget was read, or given up")
		}
		time.Sleep(requestTime)
		wantAnswer("the publisher that has waited", waiting)
		for _, p := range slow {
			wantAnswer("a slow publisher", p)
		}
	})
}
