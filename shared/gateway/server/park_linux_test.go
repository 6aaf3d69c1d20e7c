package server

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/gobwas/ws"

	"blindpost/shared/gateway"
)

// An idle connection is parked: it gives up its goroutine until epoll reports input. These tests need
// the kernel's sockets, and so the real clock. They wait for states, not times.

func awaitState(t *testing.T, what string, reached func() bool) {
	t.Helper()
	for start := time.Now(); !reached(); time.Sleep(200 * time.Microsecond) {
		if time.Since(start) > time.Minute {
			t.Fatalf("timed out waiting for the connection to be %s", what)
		}
	}
}

// heldTCP lets a test capture TLS records, in order to split or join them.
type heldTCP struct {
	*net.TCPConn
	hold bool
	held []byte
}

func (h *heldTCP) Write(b []byte) (int, error) {
	if !h.hold {
		return h.TCPConn.Write(b)
	}
	h.held = append(h.held, b...)
	return len(b), nil
}

// parkedConn holds both ends of a connection to an echo server. A parked connection has no
// goroutine, and waits in the poller for input.
type parkedConn struct {
	*rawPeer
	t   *testing.T
	tcp *heldTCP
	c   *conn
}

// onWire returns the bytes of frames, a TLS record for each, without sending them.
func (p parkedConn) onWire(frames ...[]byte) []byte {
	p.tcp.hold = true
	p.tcp.held = nil
	for _, f := range frames {
		p.send(f)
	}
	p.tcp.hold = false
	return p.tcp.held
}

func (p parkedConn) sendWire(b []byte) {
	p.t.Helper()
	if _, err := p.tcp.Write(b); err != nil {
		p.t.Fatal(err)
	}
}

func (p parkedConn) awaitParked() {
	p.t.Helper()
	awaitState(p.t, "parked", func() bool {
		p.c.mu.Lock()
		defer p.c.mu.Unlock()
		return p.c.parkable != nil && p.c.parkable.loop.Load() == loopParked
	})
}

func (p parkedConn) awaitGone() {
	p.t.Helper()
	awaitState(p.t, "gone", func() bool { return p.c.srv.Gone(p.c.id) })
}

func (p parkedConn) echoes() {
	p.t.Helper()
	p.send(text("again"))
	p.want(ws.OpText, "again")
}

// withParking runs a test without and with TLS. dial returns a connection that is parked.
func withParking(t *testing.T, test func(t *testing.T, dial func() parkedConn)) {
	for _, mode := range []string{"plain", "TLS"} {
		t.Run(mode, func(t *testing.T) {
			serverTLS, clientTLS := testCert()
			var s *Server
			rec := echo(&s)
			s = newServer(t, rec, func(o *Options) {
				// Nothing else wakes a connection.
				o.PingEvery = time.Hour
				o.IdleAfter = 2 * time.Hour
				if mode == "TLS" {
					o.TLS = serverTLS
				}
			})
			t.Cleanup(func() {
				rec.Check(t)
				if s.poller.epoll != nil {
					t.Error("the epoll outlives the connections")
				}
			})
			addr := serve(t, s)
			n := 0
			test(t, func() parkedConn {
				nc, err := net.Dial("tcp", addr.String())
				if err != nil {
					t.Fatal(err)
				}
				_ = nc.SetDeadline(time.Now().Add(time.Minute))
				tcp := &heldTCP{TCPConn: nc.(*net.TCPConn)}
				nc = tcp
				if mode == "TLS" {
					nc = tls.Client(tcp, clientTLS)
				}
				n++
				p := parkedConn{upgraded(t, nc), t, tcp, s.conns.get(rec.WaitConnects(t, n)[n-1])}
				p.awaitParked()
				return p
			})
		})
	}
}

func TestParkedConnectionEnds(t *testing.T) {
	for name, end := range map[string]func(parkedConn){
		"close frame": func(p parkedConn) { p.goAway(gateway.CloseNormal) },
		"half-close":  func(p parkedConn) { _ = p.tcp.CloseWrite() },
		"reset":       func(p parkedConn) { _, _ = p.tcp.SetLinger(0), p.tcp.Close() },
		"cut":         func(p parkedConn) { p.c.cut() },
		"frame and half-close": func(p parkedConn) {
			p.c.srv.poller.mu.Lock() // so that both arrive before the connection wakes
			defer p.c.srv.poller.mu.Unlock()
			p.send(clientPong(nil))
			_ = p.tcp.CloseWrite()
		},
		"close without an answer": func(p parkedConn) {
			p.c.mu.Lock()
			defer p.c.mu.Unlock()
			p.c.closeWait = time.Millisecond
			p.c.closeLocked(gateway.CloseNormal, "")
		},
		"shutdown out of time": func(p parkedConn) {
			ctx, cancel := context.WithCancel(p.t.Context())
			cancel()
			_ = p.c.srv.Shutdown(ctx, 0)
			<-p.c.srv.gate.close()
		},
	} {
		t.Run(name, func(t *testing.T) {
			withParking(t, func(_ *testing.T, dial func() parkedConn) {
				p := dial()
				end(p)
				p.awaitGone()
			})
		})
	}
}

// The second frame is split at every offset. With TLS, the connection parks in the middle of a record.
func TestParkingKeepsPartsOfFramesAndRecords(t *testing.T) {
	withParking(t, func(_ *testing.T, dial func() parkedConn) {
		p := dial()
		for cut, last := 0, false; !last; cut++ {
			first, second := p.onWire(text("first")), p.onWire(text("second"))
			p.sendWire(append(first, second[:cut]...))
			p.want(ws.OpText, "first")
			if p.c.srv.o.TLS != nil {
				p.awaitParked()
			}
			p.sendWire(second[cut:])
			p.want(ws.OpText, "second")
			last = cut == len(second)-1
		}
		p.send(masked(0x01, []byte("a")), clientPing(""))
		p.want(ws.OpPong, "")
		p.awaitParked()
		p.send(masked(0x80, []byte("b")))
		p.want(ws.OpText, "ab")
	})
}

// A connection must handle all buffered input before it parks, because epoll does not report bytes
// that crypto/tls has already read.
func TestParkingLeavesNothingUnread(t *testing.T) {
	withParking(t, func(_ *testing.T, dial func() parkedConn) {
		p := dial()
		sizes := []int{readBlock - 8, 1, 2, 3} // the first fills the buffer exactly
		var frames [][]byte
		for _, n := range sizes {
			frames = append(frames, text(repeat(n)))
		}
		p.sendWire(p.onWire(frames...))
		for _, n := range sizes {
			p.want(ws.OpText, repeat(n))
		}
	})
}

// A spurious wake must not restart the idle timeout.
func TestWakeWithoutBytesDoesNotEndTheSilence(t *testing.T) {
	withParking(t, func(t *testing.T, dial func() parkedConn) {
		p := dial()
		since := p.c.waiting.Load()
		p.c.wake()
		p.awaitParked()
		if got := p.c.waiting.Load(); got != since || got == 0 {
			t.Errorf("silent since %d, and after a wake since %d, want it unchanged and not 0", since, got)
		}
	})
}

// afterRead calls a function after each read, before the read loop sees the result.
type afterRead struct {
	syscall.RawConn
	then func()
}

func (a afterRead) Control(f func(uintptr)) error {
	defer a.then()
	return a.RawConn.Control(f)
}

// The socket is closed between an empty read and the attempt to park. The read loop must notice, and
// end the connection. The test runs that loop itself.
func TestWakeJustBeforeParkingIsNotLost(t *testing.T) {
	withParking(t, func(t *testing.T, dial func() parkedConn) {
		p := dial()
		s := p.c.parkable
		awaitState(t, "taken", func() bool { return s.loop.CompareAndSwap(loopParked, loopRuns) })
		if p.c.in.pool != nil {
			t.Error("a parked connection holds a buffer")
		}
		s.raw = afterRead{s.raw, sync.OnceFunc(p.c.cut)}
		p.c.run()
		if !p.c.srv.Gone(p.c.id) {
			t.Error("the connection has parked with a closed socket")
			p.c.wake()
		}
	})
}

// A connection that is cleaned up late must not unregister a newer one that reuses its file descriptor.
func TestDescriptorIsReusedBeforeItsConnectionEnds(t *testing.T) {
	withParking(t, func(t *testing.T, dial func() parkedConn) {
		closed := map[int32]parkedConn{}
		for range 100 {
			// Two, as the client's socket takes the first free descriptor.
			for _, p := range []parkedConn{dial(), dial()} {
				if old, reused := closed[p.c.parkable.fd]; reused {
					old.c.run()
					delete(closed, p.c.parkable.fd)
					p.echoes()
					for _, other := range closed {
						other.c.run()
					}
					return
				}
				awaitState(t, "taken", func() bool { return p.c.parkable.loop.CompareAndSwap(loopParked, loopRuns) })
				p.c.cut()
				closed[p.c.parkable.fd] = p
			}
		}
		t.Fatal("no descriptor was reused")
	})
}

// More connections send at once than fit into one batch of poll events. Then explicit wakes race
// with incoming bytes.
func TestManyParkAndWake(t *testing.T) {
	withParking(t, func(_ *testing.T, dial func() parkedConn) {
		peers := make([]parkedConn, 2*pollBatch+10)
		for i := range peers {
			peers[i] = dial()
		}
		poller := &peers[0].c.srv.poller
		func() {
			poller.mu.Lock() // the events pile up
			defer poller.mu.Unlock()
			for _, p := range peers {
				p.send(text("0"))
			}
		}()
		for _, p := range peers {
			p.want(ws.OpText, "0")
		}
		for round := range 5 {
			for _, p := range peers {
				p.c.wake()
				p.send(text(fmt.Sprint(round)))
			}
			poller.tidy()
			for _, p := range peers {
				p.want(ws.OpText, fmt.Sprint(round))
			}
		}
	})
}
