package server

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"os"
	"runtime"
	"runtime/debug"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gobwas/ws"

	"blindpost/internal/test/contract/gatewaytest"
	"blindpost/shared/gateway"
)

// TestIdleMemory measures the memory of an idle connection. It runs this server in a child process, and
// compares its resident memory before and after opening many connections. Like an authenticating
// client, each connection sends one message and gets a marked reply. A marked message asks for a
// delivery confirmation, so a ping follows it.

const idleChildEnv = "BLINDPOST_TEST_IDLE_CHILD"

// idleMessage and idleAnswer are about the sizes in bytes of Skald's Auth and AuthOk frames.
const idleMessage, idleAnswer = 160, 100

// silentHandler answers each frame with a marked message.
type silentHandler struct{ s *Server }

func (silentHandler) Connect(context.Context, gateway.ConnectEvent) (gateway.ConnectResult, error) {
	return gateway.ConnectResult{}, nil
}

func (h silentHandler) Frame(ctx context.Context, e gateway.FrameEvent) (gateway.FrameResult, error) {
	_, err := h.s.Post(ctx, e.Conn, gateway.Message{Data: make([]byte, idleAnswer+deep(20)), Mark: 1})
	return gateway.FrameResult{}, err
}

// deep uses 1 KiB of stack for each n, as signatures and a database do, and
// returns 0.
//
//go:noinline
func deep(n int) int {
	var b [1 << 10]byte
	if n == 0 {
		return int(b[0])
	}
	b[n] = byte(n)
	return deep(n-1) + int(b[n-1])
}

func (silentHandler) Confirmed(context.Context, gateway.ConfirmedEvent) error   { return nil }
func (silentHandler) Disconnect(context.Context, gateway.DisconnectEvent) error { return nil }

// idleChild is the server process. It prints its address, then one line of
// numbers for each line it reads.
func idleChild(mode string) {
	o := Options{
		NewConn: ids(), TrustedProxies: loopback, Logger: quiet(),
		// The peers answer no keep-alive ping, and a loaded machine may need minutes to connect them all.
		PingEvery: time.Hour,
		IdleAfter: 2 * time.Hour,
	}
	if mode == "TLS" {
		o.TLS, _ = testCert()
	}
	s, err := New(o)
	if err != nil {
		panic(err)
	}
	s.Handle(silentHandler{s})
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		panic(err)
	}
	go func() { panic(s.Serve(context.Background(), l)) }()
	fmt.Println(l.Addr())
	for in := bufio.NewScanner(os.Stdin); in.Scan(); {
		if in.Text() == "settle" {
			// An idle server does this by itself within minutes. Each collection halves a stack
			// that is too large.
			for range 5 {
				runtime.GC()
			}
			debug.FreeOSMemory()
		}
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		fmt.Println(resident(), m.HeapAlloc, m.StackInuse, runtime.NumGoroutine())
	}
}

// resident reads the resident memory of this process in bytes, 0 if it cannot.
func resident() int {
	b, _ := os.ReadFile("/proc/self/statm")
	var size, pages int
	_, _ = fmt.Sscan(string(b), &size, &pages)
	return pages * os.Getpagesize()
}

// TestIdleConnectionHoldsNothing checks that a connection keeps no buffers after traffic of any size.
func TestIdleConnectionHoldsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s *Server
		rec := echo(&s)
		sv, dial := bubble(t, rec, func(o *Options) { o.ReadLimit = 1 << 20 })
		s = sv
		p := dial()
		c := s.conns.get(rec.WaitConnects(t, 1)[0])
		wantNothing := func(after string) {
			t.Helper()
			synctest.Wait()
			c.mu.Lock()
			defer c.mu.Unlock()
			if c.writing || c.out != nil || c.queued != 0 || c.cutTimer != nil || c.drained != nil || c.marks.unpinged != nil || c.marks.unanswered != nil {
				t.Errorf("after %s the write side holds something", after)
			}
			if c.in.pool != nil || c.in.message != nil || &c.in.buf[0] != &c.in.inline[0] {
				t.Errorf("after %s the read side holds something", after)
			}
		}
		wantNothing("the upgrade")
		for _, n := range []int{0, 10, 100, 16 << 10, 100 << 10, 1 << 20} {
			p.sendAside(binaryMsg(repeat(n)))
			p.want(ws.OpBinary, repeat(n))
			if n > longQueue {
				p.send(clientPong(p.wantPing())) // a long queue is followed by a liveness ping
			}
			wantNothing(fmt.Sprintf("%d bytes", n))
		}
		p.send(masked(0x01, []byte("a")), masked(0x80, []byte("b")))
		p.want(ws.OpText, "ab")
		wantNothing("fragments")
		if _, err := s.Post(t.Context(), c.id, gateway.Message{Data: []byte("x"), Mark: 9}); err != nil {
			t.Fatal(err)
		}
		p.want(ws.OpBinary, "x")
		p.send(clientPong(p.wantPing()))
		wantNothing("a confirmation")
		time.Sleep(31 * time.Second)
		p.want(ws.OpPing, "")
		p.send(clientPong(nil))
		wantNothing("a keep-alive ping")
	})
}

// TestThousandIdleConnections pings them, posts to them and closes them.
func TestThousandIdleConnections(t *testing.T) {
	const n = 1000
	rec := gatewaytest.NewRecorder()
	s := newServer(t, rec, func(o *Options) { o.PingEvery = time.Second })
	addr := serve(t, s)
	before := runtime.NumGoroutine()
	peers := make([]*rawPeer, n)
	for i := range peers {
		peers[i] = dialRaw(t, addr)
	}
	ids := rec.WaitConnects(t, n)
	for _, p := range peers {
		p.want(ws.OpPing, "")
		p.send(clientPong(nil))
	}
	// The writers of a round of pings end within moments.
	for start := time.Now(); ; runtime.Gosched() {
		got := runtime.NumGoroutine() - before
		if got <= n+20 {
			break
		}
		if time.Since(start) > 20*time.Second {
			t.Fatalf("%d connections have %d goroutines, want at most %d", n, got, n+20)
		}
	}
	for i, id := range ids {
		if _, err := s.Post(t.Context(), id, gateway.Message{Data: fmt.Append(nil, id), Mark: uint64(i + 1)}); err != nil {
			t.Fatal(err)
		}
	}
	got := make(map[string]bool)
	for _, p := range peers {
		for {
			op, b, err := p.next()
			if err != nil {
				t.Fatal(err)
			}
			if op == ws.OpBinary {
				got[string(b)] = true
			}
			if op == ws.OpPing && len(b) == 8 {
				p.send(clientPong(b))
				break
			}
		}
	}
	if len(got) != n {
		t.Errorf("%d of %d messages came", len(got), n)
	}
	for _, id := range ids {
		rec.WaitMarks(t, id, 1)
	}
	var wg sync.WaitGroup
	for _, p := range peers {
		wg.Go(func() {
			if _, err := p.closed(gateway.CloseGoingAway); err != nil {
				t.Error(err)
			}
			if _, err := p.Write(clientClose(gateway.CloseGoingAway, "")); err != nil {
				t.Errorf("failed to answer a close: %v", err)
			}
		})
	}
	if err := s.Shutdown(t.Context(), 100*time.Millisecond); err != nil {
		t.Error(err)
	}
	wg.Wait()
	rec.Check(t)
}
