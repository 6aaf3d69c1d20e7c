package backend

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/internal/test/bubble"
	"blindpost/internal/test/harness"
	"blindpost/shared/base/backoff"
	"blindpost/shared/client/skald"
	"blindpost/shared/relay/core"
	"blindpost/shared/standalone"
)

// The scripts agent-json*.txtar test the command with real processes. These tests need control of the time.

// proxy reaches the relay of a bubble.
type proxy struct {
	w *bubble.World
	// outage is closed at the end of the last outage. It is nil before the first.
	outage atomic.Pointer[chan struct{}]
	// isSlow gives later connections a slow uplink.
	isSlow atomic.Bool
}

// fail makes the network fail in silence: no connection is closed, but each write blocks.
func (p *proxy) fail() (repair func()) {
	outage := make(chan struct{})
	p.outage.Store(&outage)
	return func() { close(outage) }
}

// proxied is a connection through a proxy.
type proxied struct {
	net.Conn
	proxy *proxy
	open  context.Context
	close context.CancelFunc
}

func (c proxied) Write(b []byte) (int, error) {
	if outage := c.proxy.outage.Load(); outage != nil {
		select {
		case <-*outage:
		case <-c.open.Done():
		}
	}
	return c.Conn.Write(b)
}

func (c proxied) Close() error {
	defer c.close()
	return c.Conn.Close()
}

// slowUplink takes writes at once, as a kernel's buffer does, and passes on 60 kB a second.
type slowUplink struct {
	net.Conn
	buffer chan []byte
}

func (c slowUplink) Write(b []byte) (int, error) {
	c.buffer <- bytes.Clone(b)
	return len(b), nil
}

func (c slowUplink) upload(open context.Context) {
	for {
		select {
		case b := <-c.buffer:
			_ = backoff.Sleep(open, time.Duration(len(b))*time.Second/60_000)
			_, _ = c.Conn.Write(b) // the reader notices a failure
		case <-open.Done():
			return
		}
	}
}

func (p *proxy) RoundTrip(r *http.Request) (*http.Response, error) {
	conn, ok := p.w.Listening().Dial("127.0.0.1")
	if !ok {
		return nil, errors.New("connection refused")
	}
	r.Header.Set("X-Forwarded-Proto", "https")
	r.Header.Set("X-Forwarded-For", "198.18.0.1")
	c := proxied{Conn: conn, proxy: p}
	c.open, c.close = context.WithCancel(context.Background())
	if p.isSlow.Load() {
		uplink := slowUplink{Conn: conn, buffer: make(chan []byte, 10_000)}
		go uplink.upload(c.open)
		c.Conn = uplink
	}
	dial := func(context.Context, string, string) (net.Conn, error) { return c, nil }
	return (&http.Transport{DialContext: dial}).RoundTrip(r)
}

func (p *proxy) options() skald.DialOptions {
	return skald.DialOptions{HTTPClient: &http.Client{Transport: p}}
}

func dialOptions(w *bubble.World) skald.DialOptions { return (&proxy{w: w}).options() }

func newState(t *testing.T) string { return filepath.Join(t.TempDir(), "state.json") }

func start(w *bubble.World, state string) *harness.Backend {
	return startWith(w, state, dialOptions(w))
}

func startWith(w *bubble.World, state string, dial skald.DialOptions) *harness.Backend {
	return startChild(w, Options{State: state, Dial: dial})
}

func startChild(w *bubble.World, o Options) *harness.Backend {
	o.Relay = "ws://localhost"
	p := harness.Go(w.T, "agent --json", func(ctx context.Context, in io.Reader, out io.Writer) int {
		return Run(ctx, cli.Env{Stdin: in, Stdout: out, Stderr: out}, o)
	})
	p.Patience = time.Hour
	return &harness.Backend{Process: p}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func want(t *testing.T, got, included string) {
	t.Helper()
	if !harness.Includes(got, included) {
		t.Fatalf("got %.500s, want %s", got, included)
	}
}

func wantReason(t *testing.T, got, reason string) {
	t.Helper()
	want(t, got, fmt.Sprintf(`{"error":{"data":{"reason":%q}}}`, reason))
}

type phone struct {
	*skald.Client
	key      string
	approval string // the parameters of approve
	messages chan skald.Message
	network  *proxy
	sleep    func() // disconnects it
}

// scan returns a phone that waits for its approval.
func scan(w *bubble.World, b *harness.Backend, changes ...func(*skald.ClientConfig)) *phone {
	var r struct{ Result struct{ Code string } }
	response := b.Call("pair", "")
	if err := json.Unmarshal([]byte(response), &r); err != nil || r.Result.Code == "" {
		w.T.Fatalf("pair = %s, want a code", response)
	}
	p := &phone{messages: make(chan skald.Message, 2*maxUnsent), network: &proxy{w: w}}
	onEvent := func(_ context.Context, e skald.Event) {
		if m, ok := e.(skald.Message); ok {
			p.messages <- m
		}
	}
	config := skald.ClientConfig{Store: &skald.MemoryStore{}, Dial: p.network.options(), OnEvent: onEvent}
	for _, change := range changes {
		change(&config)
	}
	p.Client = must(skald.NewClient(config))
	if err := p.Pair(w.T.Context(), must(skald.ParsePairingQR([]byte(r.Result.Code)))); err != nil {
		w.T.Fatal(err)
	}
	digits, _ := p.Fingerprint()
	p.key = p.Identity().PublicKey().Hex()
	p.approval = fmt.Sprintf(`{"phone":%q,"digits":"%s"}`, p.key, digits)
	w.Settle()
	return p
}

// pair returns a connected phone.
func pair(w *bubble.World, b *harness.Backend, changes ...func(*skald.ClientConfig)) *phone {
	p := scan(w, b, changes...)
	want(w.T, b.Call("approve", p.approval), `{"result":{"confirmed":true}}`)
	p.wake(w)
	return p
}

func (p *phone) wake(w *bubble.World) {
	ctx, cancel := context.WithCancel(w.T.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = p.Run(ctx) })
	p.sleep = func() {
		cancel()
		running.Wait()
		w.Settle()
	}
	w.T.Cleanup(running.Wait)
	w.Settle()
}

func (p *phone) numbered(n int) string {
	return fmt.Sprintf(`{"phone":%q,"kind":"note","body":{"n":%d}}`, p.key, n)
}

func TestSendsWaitOutAnOutageAndTheRateLimit(t *testing.T) {
	bubble.In(t, func(t *testing.T, w *bubble.World) {
		b := start(w, newState(t))
		flooded := pair(w, b)
		other := pair(w, b)
		w.Shutdown(0)
		for n := range maxUnsent - 1 {
			b.Request("send", flooded.numbered(n))
		}
		b.Request("send", other.numbered(0))
		wantReason(t, b.Call("send", other.numbered(1)), "busy")
		w.Sleep(time.Hour)
		w.Loud = true // the relay logs that it was down
		w.Open()

		<-other.messages
		if n := len(flooded.messages); n > 200 {
			t.Errorf("the other phone's message came after %d of the flood, want it in the first minutes", n)
		}
		for range maxUnsent {
			want(t, b.Response(), `{"result":{"id":"?"}}`)
		}
		for n := range maxUnsent - 1 {
			want(t, string((<-flooded.messages).Payload.Body), fmt.Sprintf(`{"n":%d}`, n))
		}
		want(t, b.Call("send", other.numbered(2)), `{"result":{"id":"?"}}`)
	})
}

func TestADailyQuotaFailsASend(t *testing.T) {
	bubble.In(t, func(t *testing.T, w *bubble.World) {
		w.Loud = true // the relay logs the refusal
		b := start(w, newState(t))
		p := pair(w, b)
		want(t, b.Call("send", p.numbered(0)), `{"result":{"id":"?"}}`)
		wantReason(t, b.Call("send", p.numbered(1)), "rate_limited")
	}, func(c *standalone.Config) { c.Limits.Relay.Quota = core.ParseQuota("messages-per-day=1") })
}

func TestAMessageCanWaitADayForItsAck(t *testing.T) {
	bubble.In(t, func(t *testing.T, w *bubble.World) {
		b := start(w, newState(t))
		p := pair(w, b)
		const backlog = 150
		for n := range backlog {
			must(p.Submit(t.Context(), must(p.NewPayload("job", map[string]int{"n": n}))))
		}
		b.Event(`{"body":{"n":0}}`)
		w.Sleep(bubble.Day / 2)
		w.Restart()
		w.Sleep(bubble.Day / 2)
		want(t, b.Call("send", p.numbered(0)), `{"result":{"id":"?"}}`)
		b.Ack()
		for n := 1; n < backlog; n++ {
			b.Event(fmt.Sprintf(`{"body":{"n":%d}}`, n))
			b.Ack()
		}
		must(p.Submit(t.Context(), must(p.NewPayload("end", nil))))
		b.Event(`{"kind":"end"}`)
		b.Ack()
		b.Omits(`"warning"`)
	})
}

func TestWaitingCallsFailAfterTheInputHasEnded(t *testing.T) {
	bubble.In(t, func(t *testing.T, w *bubble.World) {
		b := start(w, newState(t))
		p := pair(w, b)
		w.Shutdown(0)
		b.Event(`{"type":"disconnected"}`)
		w.Sleep(time.Hour)
		b.Event(`{"type":"disconnected"}`)
		const sends = 300 // more than the library holds for a phone
		for n := range sends {
			b.Request("send", p.numbered(n))
		}
		b.Request("pair", "")
		b.Request("next", "")
		ended := time.Now()
		b.CloseInput()
		b.Ends(0)
		if took := time.Since(ended); took != callGrace {
			t.Errorf("the child ended %v after its input, want %v", took, callGrace)
		}
		for range sends + 2 {
			wantReason(t, b.Response(), "stopped")
		}
	})
}

func TestDecisionsKeepTheirOrder(t *testing.T) {
	bubble.In(t, func(t *testing.T, w *bubble.World) {
		b := start(w, newState(t))
		p := scan(w, b)
		w.Shutdown(0)
		began := time.Now()
		b.Request("pair", "")
		b.Request("pair", "")
		b.Request("approve", p.approval)
		want(t, b.Call("revoke", fmt.Sprintf(`{"phone":%q}`, p.key)), `{"result":{"confirmed":false}}`)
		if took := time.Since(began); took > relayPatience {
			t.Errorf("revoke took %v behind two calls of pair, want at most %v", took, relayPatience)
		}
		wantReason(t, b.Response(), "not_connected")
		wantReason(t, b.Response(), "not_connected")
		want(t, b.Response(), `{"result":{"confirmed":false}}`)
		want(t, b.Call("status", ""), `{"result":{"phones":[]}}`)

		// The request to pair was never fetched, and is decided now.
		b.Event(`{"type":"disconnected"}`)
		b.Omits(`"type":"pairing"`)
	})
}

// The library's handler is blocked meanwhile, so no event tells of the outage.
func TestACallNamesAnOutageWhileAMessageIsHeld(t *testing.T) {
	bubble.In(t, func(t *testing.T, w *bubble.World) {
		b := start(w, newState(t))
		p := pair(w, b)
		must(p.Submit(t.Context(), must(p.NewPayload("job", nil))))
		b.Event(`{"kind":"job"}`)
		w.Shutdown(0)
		w.Settle() // until the child has read the close frame
		wantReason(t, b.Call("pair", ""), "not_connected")
		b.Shows("connection refused")
		b.Ack()
	})
}

func TestAStateThatCannotBeSavedEndsTheStart(t *testing.T) {
	bubble.In(t, func(t *testing.T, w *bubble.World) {
		state := newState(t)
		start(w, state).Input("").Ends(0)
		// This stops root too: a save must first remove what has the name of its temporary file.
		if err := os.MkdirAll(filepath.Join(state+".new", "full"), 0o700); err != nil {
			t.Fatal(err)
		}
		start(w, state).Input("").Ends(1, "failed to save state")
	})
}

func TestASecondChildGivesUpOnTheState(t *testing.T) {
	bubble.In(t, func(t *testing.T, w *bubble.World) {
		state := newState(t)
		start(w, state).Call("status", "")
		began := time.Now()
		start(w, state).Ends(1, "another process is using this state file", "one worker").Lacks("--state")
		if took := time.Since(began).Round(time.Second); took != lockPatience {
			t.Errorf("the second child waited %v, want %v", took, lockPatience)
		}
	})
}

func TestLostPairingsAreReported(t *testing.T) {
	bubble.In(t, func(t *testing.T, w *bubble.World) {
		b := start(w, newState(t))
		b.Call("approve", scan(w, b).approval)
		w.Shutdown(0)
		if err := os.Remove(filepath.Join(w.Cfg.DataDir, "blindpost.db")); err != nil {
			t.Fatal(err)
		}
		w.Open()
		b.Event(`{"type":"warning","reason":"pairings_lost"}`)
	})
}

func TestRevokedPhonesDoNotFillTheState(t *testing.T) {
	bubble.In(t, func(t *testing.T, w *bubble.World) {
		path := newState(t)
		state := skald.State{Role: skald.RoleAgent, Seed: must(skald.GenerateIdentity(rand.Reader)).Seed()}
		for range keptRevoked + 3 {
			id := must(skald.GenerateIdentity(rand.Reader))
			peer := skald.Peer{Key: id.PublicKey(), Exchange: id.ExchangeKey(), Status: skald.StatusRevoked}
			state.Peers = append(state.Peers, skald.PeerState{Peer: peer})
		}
		store := must(skald.OpenFileStore(path))
		if err := errors.Join(store.Save(state), store.Close()); err != nil {
			t.Fatal(err)
		}
		b := start(w, path)
		b.Call("pair", "")
		b.CloseInput()
		b.Ends(0)
		store = must(skald.OpenFileStore(path))
		defer store.Close()
		if n := len(must(store.Load()).Peers); n != keptRevoked {
			t.Errorf("the state has %d phones after pair, want %d", n, keptRevoked)
		}
	})
}
