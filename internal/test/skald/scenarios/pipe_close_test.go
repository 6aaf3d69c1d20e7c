package scenarios

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"blindpost/internal/test/bubble"
	"blindpost/shared/client/skald"
	"blindpost/shared/standalone"
)

// tcpLike connects to the relay of a bubble with the properties of TCP that matter at a close. Each
// direction buffers up to 2 MiB. Data that is sent to a closed end resets the connection, which
// discards what is buffered.
type tcpLike struct {
	w     *bubble.World
	ip    string
	pumps sync.WaitGroup
	// over ends all connections.
	over context.Context
	// silent makes the network drop everything from now on, the end of a connection included.
	silent atomic.Bool
}

func newTCPLike(t *testing.T, w *bubble.World, ip string) *tcpLike {
	over, end := context.WithCancel(context.Background())
	n := &tcpLike{w: w, ip: ip, over: over}
	t.Cleanup(func() {
		end()
		n.pumps.Wait()
	})
	return n
}

func (n *tcpLike) dial(context.Context, string, string) (net.Conn, error) {
	far, ok := n.w.Pipes.Dial("127.0.0.1")
	if !ok {
		return nil, net.ErrClosed
	}
	near, middle := net.Pipe()
	reset := func() { _, _ = far.Close(), middle.Close() }
	context.AfterFunc(n.over, reset)
	// Each direction has one goroutine that fills a buffer of 128 chunks of 16 KiB, and one that empties it.
	for _, way := range [][2]net.Conn{{middle, far}, {far, middle}} {
		buffer := make(chan []byte, 128)
		n.pumps.Go(func() {
			defer close(buffer)
			for b := make([]byte, 16<<10); ; {
				size, err := way[0].Read(b)
				if err != nil {
					return
				}
				buffer <- bytes.Clone(b[:size])
			}
		})
		n.pumps.Go(func() {
			for b := range buffer {
				if n.silent.Load() {
					continue
				}
				if _, err := way[1].Write(b); err != nil {
					reset()
				}
			}
			if !n.silent.Load() {
				reset()
			}
		})
	}
	return near, nil
}

// options dial from the address n.ip, through a proxy.
func (n *tcpLike) options() skald.DialOptions {
	return skald.DialOptions{DialContext: n.dial, Header: http.Header{"X-Forwarded-Proto": {"https"}, "X-Forwarded-For": {n.ip}}}
}

// pipeEndsIn returns an agent and a client of the library behind one address.
func pipeEndsIn(t *testing.T, w *bubble.World, ip string) (*pipeEnds, *tcpLike) {
	n := newTCPLike(t, w, ip)
	return pairPipeEnds(t, "ws://localhost", n.options()), n
}

// upload writes size bytes and closes. The channel has the errors of both.
func upload(p *skald.Pipe, size int) (sent []byte, done <-chan error) {
	sent = make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{2}).Read(sent)
	result := make(chan error, 1)
	go func() {
		_, err := p.Write(sent)
		result <- errors.Join(err, p.Close())
	}()
	return sent, result
}

// readSlowly reads to the end, with a pause after every 64 KiB.
func readSlowly(r io.Reader, pause time.Duration) ([]byte, error) {
	var got bytes.Buffer
	for {
		if _, err := io.CopyN(&got, r, 64<<10); errors.Is(err, io.EOF) {
			return got.Bytes(), nil
		} else if err != nil {
			return got.Bytes(), err
		}
		time.Sleep(pause)
	}
}

// Data that is still buffered when the writer closes a pipe (its "tail") must arrive, however slowly it is
// read.
func TestPipeDeliversItsTail(t *testing.T) {
	for name, c := range map[string]struct {
		rate  int64
		pause time.Duration
	}{
		"slow reader":                            {pause: time.Second},
		"buffers drain for longer than the idle": {pause: 10 * time.Second},
		"rate limit":                             {rate: 64 << 10},
		"low rate limit":                         {rate: 4 << 10},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.In(t, func(t *testing.T, w *bubble.World) {
				e, _ := pipeEndsIn(t, w, w.NewIP())
				a, b := e.open()
				sent, done := upload(a, 4<<20)
				if got, err := readSlowly(b, c.pause); err != nil || !bytes.Equal(got, sent) {
					t.Errorf("%d of %d bytes arrived, %v; want all of them unchanged", len(got), len(sent), err)
				}
				if err := errors.Join(<-done, b.Close()); err != nil {
					t.Error(err)
				}
			}, func(cfg *standalone.Config) { cfg.Transport.Pipes.Rate = c.rate })
		})
	}
}

// The buffers take all that is written here, so only Close can report the loss.
func TestPipeCloseReportsALostTail(t *testing.T) {
	for name, c := range map[string]struct {
		before func(n *tcpLike, writer, reader *skald.Pipe)
		during func(n *tcpLike, writer, reader *skald.Pipe)
		want   error
		within time.Duration
	}{
		"the peer never reads":   {within: 3 * time.Minute},
		"the peer closes before": {before: func(_ *tcpLike, _, r *skald.Pipe) { _ = r.Close() }},
		"the peer closes during": {during: func(_ *tcpLike, _, r *skald.Pipe) { _ = r.Close() }},
		"the network is gone":    {before: func(n *tcpLike, _, _ *skald.Pipe) { n.silent.Store(true) }, within: 3 * time.Minute},
		"Close is interrupted":   {during: func(_ *tcpLike, w, _ *skald.Pipe) { _ = w.SetWriteDeadline(time.Now()) }},
		"the write deadline passes": {want: os.ErrDeadlineExceeded, within: time.Minute, before: func(_ *tcpLike, w, _ *skald.Pipe) {
			_ = w.SetWriteDeadline(time.Now().Add(time.Minute))
		}},
		"the relay shuts down": {during: func(n *tcpLike, _, _ *skald.Pipe) { n.w.Shutdown(0) }, within: 10 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.In(t, func(t *testing.T, w *bubble.World) {
				e, n := pipeEndsIn(t, w, w.NewIP())
				a, b := e.open()
				if _, err := a.Write(make([]byte, 2<<20)); err != nil {
					t.Fatal(err)
				}
				w.Settle()
				if c.before != nil {
					c.before(n, a, b)
				}
				start := time.Now()
				done := make(chan error, 1)
				go func() { done <- a.Close() }()
				w.Settle()
				if c.during != nil {
					c.during(n, a, b)
				}
				if err := <-done; err == nil || (c.want != nil && !errors.Is(err, c.want)) {
					t.Errorf("Close = %v, want an error (matching %v, unless that is nil)", err, c.want)
				}
				if d := time.Since(start); d > c.within {
					t.Errorf("Close took %v, want at most %v", d, c.within)
				}
			})
		})
	}
}

// Where nothing is lost, Close neither fails nor waits, whoever closes first.
func TestPipeCloseAfterAnExchange(t *testing.T) {
	bubble.In(t, func(t *testing.T, w *bubble.World) {
		e, _ := pipeEndsIn(t, w, w.NewIP())
		start := time.Now()
		for _, closeBoth := range []func(a, b *skald.Pipe) error{
			func(a, b *skald.Pipe) error { return errors.Join(a.Close(), b.Close(), a.Close()) },
			func(a, b *skald.Pipe) error { return errors.Join(b.Close(), a.Close()) },
			func(a, b *skald.Pipe) error {
				done := make(chan error)
				go func() { done <- a.Close() }()
				return errors.Join(b.Close(), <-done)
			},
		} {
			a, b := e.open()
			if err := errors.Join(carry(a, b), carry(b, a), closeBoth(a, b)); err != nil {
				t.Error(err)
			}
		}
		a, b := e.open()
		sent, done := upload(a, 512<<10)
		if err := <-done; err != nil {
			t.Errorf("Write and Close before the peer reads = %v, want nil", err)
		}
		if got, err := io.ReadAll(b); err != nil || !bytes.Equal(got, sent) {
			t.Errorf("ReadAll = %d bytes, %v, want the %d that were sent", len(got), err, len(sent))
		}
		if d := time.Since(start); d != 0 {
			t.Errorf("closing took %v, want no wait", d)
		}
	})
}

// A ping of the relay comes while a Write is blocked, so its pong has to wait.
func TestPipeSurvivesAPingDuringABlockedWrite(t *testing.T) {
	bubble.In(t, func(t *testing.T, w *bubble.World) {
		e, _ := pipeEndsIn(t, w, w.NewIP())
		a, b := e.open()
		go func() { _, _ = io.Copy(io.Discard, a) }()
		sent, done := upload(a, 6<<20)
		w.Sleep(100 * time.Second)
		if got, err := io.ReadAll(b); err != nil || !bytes.Equal(got, sent) {
			t.Errorf("%d of %d bytes arrived, %v; want all of them unchanged", len(got), len(sent), err)
		}
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

// carry sends a byte through a pipe.
func carry(from, to *skald.Pipe) error {
	if _, err := from.Write([]byte("x")); err != nil {
		return err
	}
	_, err := to.Read(make([]byte, 1))
	return err
}
