package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"blindpost/internal/test/bubble"
	"blindpost/internal/test/util/transcript"
	"blindpost/shared/client/aelos"
	"blindpost/shared/standalone"
)

// These tests run both ends and a whole relay on fake time, for what takes too long in a script.

const secret = "the-secret-that-only-the-relay-and-the-minter-have"

func withAelos(c *standalone.Config) {
	c.Aelos.Secrets = func(context.Context) ([]string, error) { return []string{secret}, nil }
}

// testEnd is a running boat or viewer, with its network.
type testEnd struct {
	w         *bubble.World
	keys      aelos.KeyPair
	tokenFile string
	input     *io.PipeWriter
	output    transcript.Log
	result    chan error

	dialTakes     time.Duration
	dials, writes atomic.Int64
	// isCut makes the network lose all that the end sends or is sent, without closing anything.
	isCut         atomic.Bool
	dropNextWrite atomic.Bool
	// stallNextWrite delays a write, and those behind it, by stall.
	stallNextWrite atomic.Bool
}

func newEnd(w *bubble.World, claims aelos.Claims) *testEnd {
	keys, err := aelos.GenerateKeyPair(rand.Reader)
	if err != nil {
		w.T.Fatal(err)
	}
	e := &testEnd{w: w, keys: keys, tokenFile: filepath.Join(w.T.TempDir(), "token"), result: make(chan error, 1)}
	e.mint(claims)
	return e
}

func newBoat(w *bubble.World) *testEnd   { return newEnd(w, boatClaims("marina", "petrel")) }
func newViewer(w *bubble.World) *testEnd { return newEnd(w, viewerClaims("marina", "petrel", "ana")) }

// startBoth returns a boat and a viewer that has its first snapshot.
func startBoth(w *bubble.World) (boat, viewer *testEnd) {
	boat = newBoat(w)
	viewer = newViewer(w)
	boat.publishTo(viewer)
	viewer.view(boat)
	viewer.wantAfter(1500*time.Millisecond, quiet)
	return boat, viewer
}

func (e *testEnd) mint(claims aelos.Claims) {
	token, err := aelos.Mint([]byte(secret), claims)
	if err := errors.Join(err, os.WriteFile(e.tokenFile, []byte(token+"\n"), 0o600)); err != nil {
		e.w.T.Fatal(err)
	}
}

func (e *testEnd) start(run func(context.Context, relay) error) {
	options := aelos.DialOptions{Client: &http.Client{Transport: e}}
	r := relay{url: "ws://relay.example/v1/aelos", tokenFile: e.tokenFile, options: options, log: log.New(&e.output, "", 0)}
	done := make(chan struct{})
	go func() {
		defer close(done)
		e.result <- run(e.w.T.Context(), r)
	}()
	e.w.T.Cleanup(func() { <-done })
	e.w.Settle()
}

func (e *testEnd) publishTo(viewer *testEnd) {
	input, writer := io.Pipe()
	e.input = writer
	e.w.T.Cleanup(func() { writer.Close() })
	e.publishFrom(input, viewer)
}

func (e *testEnd) publishFrom(input io.Reader, viewer *testEnd) {
	e.start(func(ctx context.Context, r relay) error {
		return publish(ctx, r, e.keys, []aelos.PublicKey{viewer.keys.Public}, input)
	})
}

func (e *testEnd) view(boat *testEnd) {
	show := func(s snapshot) {
		for _, r := range s.readings {
			fmt.Fprintf(&e.output, "%s=%.10s\n", r.Path, r.Value)
		}
	}
	e.start(func(ctx context.Context, r relay) error { return view(ctx, r, e.keys, boat.keys.Public, show) })
}

// RoundTrip dials the relay as the proxy that it trusts.
func (e *testEnd) RoundTrip(r *http.Request) (*http.Response, error) {
	e.dials.Add(1)
	time.Sleep(e.dialTakes)
	conn, ok := e.w.Listening().Dial("127.0.0.1")
	if !ok {
		return nil, errors.New("connection refused")
	}
	r.Header.Set("X-Forwarded-Proto", "https")
	r.Header.Set("X-Forwarded-For", "198.18.0.1")
	dial := func(context.Context, string, string) (net.Conn, error) { return lossyConn{conn, e}, nil }
	return (&http.Transport{DialContext: dial}).RoundTrip(r)
}

const stall = 3 * time.Second

type lossyConn struct {
	net.Conn
	end *testEnd
}

func (c lossyConn) Write(b []byte) (int, error) {
	c.end.writes.Add(1)
	if c.end.stallNextWrite.Swap(false) {
		time.Sleep(stall)
	}
	if c.end.isCut.Load() || c.end.dropNextWrite.Swap(false) {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func (c lossyConn) Read(b []byte) (int, error) {
	for {
		n, err := c.Conn.Read(b)
		if err != nil || !c.end.isCut.Load() {
			return n, err
		}
	}
}

func (e *testEnd) measure(path, value string) {
	fmt.Fprintf(e.input, `{"updates":[{"values":[{"path":%q,"value":%s}]}]}`+"\n", path, value)
	e.w.Settle()
}

// wantAfter lets time pass, and checks that the new output has the texts in their order. It returns that output.
func (e *testEnd) wantAfter(d time.Duration, texts ...string) string {
	e.w.T.Helper()
	e.w.Sleep(d)
	output := string(e.output.Take())
	rest := output
	for _, text := range texts {
		_, after, found := strings.Cut(rest, text)
		if !found {
			e.w.T.Fatalf("after %v the output is %q, want %q in it", d, output, texts)
		}
		rest = after
	}
	return output
}

func (e *testEnd) wantResult(want error) {
	e.w.T.Helper()
	e.w.Settle()
	select {
	case err := <-e.result:
		if !errors.Is(err, want) {
			e.w.T.Errorf("the end returned %v, want %v", err, want)
		}
	default:
		e.w.T.Errorf("the end still runs, want the result %v", want)
	}
}

// API Gateway sends no pings, and closes a connection that is idle.
func withoutPings(c *standalone.Config) {
	c.Limits.Aelos.PingEvery = time.Hour
	c.Limits.Aelos.IdleAfter = 2 * time.Hour
}

func TestUnwatchedBoatOnlyPings(t *testing.T) {
	bubble.In(t, func(t *testing.T, w *bubble.World) {
		boat := newBoat(w)
		viewer := newViewer(w)
		boat.publishTo(viewer)
		before := boat.writes.Load()
		boat.measure("unwatched", "1")
		w.Sleep(4 * pingEvery)
		if writes, dials := boat.writes.Load()-before, boat.dials.Load(); writes != 4 || dials != 1 {
			t.Errorf("the boat wrote %d times on %d connections, want 4 pings on one", writes, dials)
		}
		boat.measure("unwatched", "2")
		viewer.view(boat)
		if got, want := viewer.wantAfter(time.Minute), online+"\n"+quiet+"\n"; got != want {
			t.Errorf("the viewer shows %q, want %q", got, want)
		}
	}, withAelos, withoutPings)
}

func TestSilentBoatAndDeadLink(t *testing.T) {
	bubble.In(t, func(_ *testing.T, w *bubble.World) {
		boat, viewer := startBoth(w)
		boat.isCut.Store(true)
		viewer.wantAfter(silentAfter, silent)
		boat.wantAfter(pingEvery+timeout, "not answered a ping")
		viewer.wantAfter(0, gone)
		boat.isCut.Store(false)
		viewer.wantAfter(timeout+5*time.Second, online, quiet)
	}, withAelos, withoutPings)
}

func TestViewerRepeatsALostHandshake(t *testing.T) {
	bubble.In(t, func(_ *testing.T, w *bubble.World) {
		boat := newBoat(w)
		viewer := newViewer(w)
		boat.publishTo(viewer)
		boat.dropNextWrite.Store(true) // its hs2
		viewer.view(boat)
		viewer.wantAfter(silentAfter+2*time.Second, online, silent, quiet)
	}, withAelos)
}

func TestEachDialReadsTheToken(t *testing.T) {
	bubble.In(t, func(t *testing.T, w *bubble.World) {
		viewer := newEnd(w, aelos.ViewerClaims("marina", "ana", "petrel", time.Now().Add(time.Minute)))
		viewer.view(newBoat(w))
		viewer.wantAfter(10*time.Minute, gone, "the relay reports auth")
		// Without backoff there would be thousands.
		if dials := viewer.dials.Load(); dials < 15 || dials > 35 {
			t.Errorf("the viewer has dialled %d times in ten minutes, want about 25", dials)
		}
		viewer.mint(viewerClaims("marina", "petrel", "ana"))
		viewer.wantAfter(longestRedial, gone)
	}, withAelos)
}

func TestReplacedBoatDoesNotRedial(t *testing.T) {
	bubble.In(t, func(_ *testing.T, w *bubble.World) {
		boat, viewer := startBoth(w)
		second := newBoat(w)
		second.keys = boat.keys
		second.publishTo(viewer)
		viewer.wantAfter(10*time.Second, gone, online, quiet)
		boat.wantResult(errReplaced)
	}, withAelos)
}

func TestEndOfInputSendsAllThatWaits(t *testing.T) {
	bubble.In(t, func(t *testing.T, w *bubble.World) {
		boat, viewer := startBoth(w)
		large := `"` + strings.Repeat("x", 40_000) + `"`
		boat.measure("first", large)
		boat.measure("second", large)
		boat.input.Close()
		if output := viewer.wantAfter(aelos.Window, live, "first="); strings.Contains(output, "second=") {
			t.Errorf("one window has sent two frames: %q", output)
		}
		viewer.wantAfter(2*aelos.Window, "second=", gone)
		boat.wantResult(nil)
	}, withAelos)
}

// A file ends before the boat could dial, unless the boat waits before it reads.
func TestFileAsInput(t *testing.T) {
	const file = `{"updates":[{"values":[{"path":"depth","value":4.2}]}]}`
	t.Run("a viewer waits", func(t *testing.T) {
		bubble.In(t, func(_ *testing.T, w *bubble.World) {
			boat := newBoat(w)
			viewer := newViewer(w)
			viewer.view(boat)
			boat.dialTakes = 100 * time.Millisecond
			boat.publishFrom(strings.NewReader(file), viewer)
			viewer.wantAfter(3*aelos.Window, online, "depth=4.2", gone)
			boat.wantResult(nil)
		}, withAelos)
	})
	t.Run("nobody watches", func(t *testing.T) {
		bubble.In(t, func(_ *testing.T, w *bubble.World) {
			boat := newBoat(w)
			boat.publishFrom(strings.NewReader(file), newViewer(w))
			boat.wantAfter(0, "connected", "nobody watches")
			boat.wantResult(nil)
		}, withAelos)
	})
	t.Run("no relay", func(t *testing.T) {
		bubble.In(t, func(_ *testing.T, w *bubble.World) {
			w.Shutdown(0)
			boat := newBoat(w)
			boat.publishFrom(strings.NewReader(file), newViewer(w))
			boat.wantAfter(5*time.Second, "no connection to the relay", "nobody watches")
			boat.wantResult(nil)
		}, withAelos)
	})
}

// API Gateway would let a close that it gets together with the last snapshot overtake that snapshot.
func TestCloseComesAWindowAfterAStalledSnapshot(t *testing.T) {
	bubble.In(t, func(t *testing.T, w *bubble.World) {
		boat, viewer := startBoth(w)
		boat.measure("last", "1")
		boat.stallNextWrite.Store(true)
		boat.input.Close()
		if output := viewer.wantAfter(stall+aelos.Window, "last=1"); strings.Contains(output, gone) {
			t.Errorf("half a window after the last snapshot the viewer shows %q, want the boat still online", output)
		}
		viewer.wantAfter(aelos.Window, gone)
		boat.wantResult(nil)
	}, withAelos)
}

func TestLostLastWindowIsAnError(t *testing.T) {
	bubble.In(t, func(_ *testing.T, w *bubble.World) {
		boat, _ := startBoth(w)
		boat.measure("last", "1")
		boat.isCut.Store(true)
		boat.input.Close()
		w.Sleep(pingEvery + timeout)
		boat.wantResult(errUnconfirmed)
	}, withAelos, withoutPings)
}

func TestEndOfInputWithoutARelay(t *testing.T) {
	bubble.In(t, func(_ *testing.T, w *bubble.World) {
		boat, viewer := startBoth(w)
		w.Shutdown(0)
		viewer.wantAfter(time.Minute, "no connection to the relay")
		boat.input.Close()
		boat.wantResult(nil)
	}, withAelos)
}
