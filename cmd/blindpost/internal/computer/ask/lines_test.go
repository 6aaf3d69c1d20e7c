//go:build unix

package ask

import (
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"blindpost/internal/app/inbox"
	"blindpost/internal/test/rig"
	"blindpost/internal/test/util/shortform"
	"blindpost/shared/standalone"
)

// Lines wait for room before the outbox is full, also if it held something before them.
func TestLinesLeaveRoomInTheOutbox(t *testing.T) {
	shortform.Skip(t)
	t.Parallel()
	c := newComputer(t)
	app := c.pair("phone")
	c.stopDaemon()
	c.relay.Stop(t)
	var want []string
	const earlier, room = 12, inbox.MaxQueued - 10
	c.start("notify", "--lines", "--queue", "-").Input(strings.Repeat("Earlier\n", earlier)).Ends(0)
	for range earlier {
		want = append(want, "Earlier")
	}
	lines := c.start("notify", "--lines", "--json", "--connect-timeout=5s", "-")
	enter := func(count int) {
		for range count {
			line := strconv.Itoa(len(want))
			lines.Enter(line)
			want = append(want, line)
		}
	}
	enter(room - earlier)
	lines.Enter("No room comes for this one.")
	lines.Expect(`"status":"failed"`)
	c.start("notify", "--queue", "Backup failed").Ends(0)
	want = append(want, "Backup failed")

	c.relay.Restart(t)
	enter(20)
	app.AwaitConnection()
	for _, text := range want {
		if got := app.NextNote().Body; got != text {
			t.Fatalf("the phone has the notification %q, want %q", got, text)
		}
	}
	lines.CloseInput()
	lines.Ends(statusFailed, "the outbox is full")
}

// A relay that refuses a computer also counts its attempts, for the whole address. So a log must not cause one for each line.
func TestLinesOfARefusedComputerCauseNoAttempts(t *testing.T) {
	t.Parallel()
	c := newComputer(t)
	refusing := rig.InProcess(t, standalone.Config{Limits: standalone.DefaultLimits()}) // it has admitted nobody
	var isRefused atomic.Bool
	var attempts atomic.Int64
	proxy := httptest.NewTLSServer(&httputil.ReverseProxy{
		Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true},
		Rewrite: func(r *httputil.ProxyRequest) {
			relay := c.relay
			if isRefused.Load() {
				relay = refusing
				attempts.Add(1)
			}
			r.SetURL(&url.URL{Scheme: "https", Host: relay.Address})
		},
	})
	t.Cleanup(proxy.Close)
	c.url = "wss://" + proxy.Listener.Addr().String() + "/v1/ws"
	c.pair("phone")
	c.stopDaemon()
	isRefused.Store(true)

	lines := c.start("notify", "--lines", "--json", "--connect-timeout=100ms", "-")
	queue := func() {
		lines.Enter("a line")
		lines.Expect(`"status":"queued"`)
	}
	queue()
	began := time.Now()
	before := attempts.Load()
	const count = 40
	for range count {
		queue()
	}
	got := attempts.Load() - before
	// The process also dials by itself, after pauses that grow to three seconds.
	if most := 5 + int64(time.Since(began)/time.Second); got > most {
		t.Errorf("%d lines have caused %d attempts to connect, want at most %d", count, got, most)
	}
	lines.Signal(os.Kill)
}

// With the relay up, Ctrl-C must not move a flood from its pipe into the outbox. The relay has only a second to answer
// after the signal, which a busy machine may miss, so the test has several tries.
func TestASignalEndsAFloodOfLines(t *testing.T) {
	t.Parallel()
	for range 5 {
		c := newComputer(t)
		c.pair("phone")
		flood := c.start("notify", "--lines", "--json", "-").Input(strings.Repeat("flood\n", 500))
		flood.Expect(`"status":"accepted"`)
		flood.Signal(os.Interrupt)
		if !strings.Contains(flood.Ends(statusInterrupted).Stdout.String(), `"status":"queued"`) {
			return
		}
	}
	t.Error("notify --lines has queued lines after Ctrl-C, although the relay was up")
}
