package server

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gobwas/ws"

	"blindpost/internal/test/util/wire"
	"blindpost/shared/gateway"
)

// A pipe is a pair of connections, its sides, between which the server forwards binary messages. The
// tests rely on the default limits: 30 s for the second side to arrive, 120 s without traffic, 8 pipes
// for each group, and 1 MiB for a message.

// pipeHandler turns each connection whose first message is "GROUP ID SELF PEER" into one side of a pipe.
type pipeHandler struct {
	gateway.Handler
	s *Server
	// late, if set, delays the call of Pipe until it is closed. Frame returns without waiting.
	late chan struct{}

	mu     sync.Mutex
	frames int
	ends   []gateway.DisconnectEvent
}

func (*pipeHandler) Connect(context.Context, gateway.ConnectEvent) (gateway.ConnectResult, error) {
	return gateway.ConnectResult{Pipe: true, ReadLimit: 100, First: []gateway.Message{{Data: []byte("who")}}}, nil
}

func (p *pipeHandler) Frame(ctx context.Context, e gateway.FrameEvent) (gateway.FrameResult, error) {
	p.mu.Lock()
	p.frames++
	p.mu.Unlock()
	w := strings.Fields(string(e.Data))
	if len(w) != 4 {
		return gateway.FrameResult{}, p.s.Close(ctx, e.Conn, gateway.ClosePolicy, "no")
	}
	side := gateway.Side{Group: w[0], ID: w[1], Self: w[2], Peer: w[3]}
	if p.late != nil {
		go func() {
			<-p.late
			_ = p.s.Pipe(context.Background(), e.Conn, side)
		}()
		return gateway.FrameResult{}, nil
	}
	return gateway.FrameResult{}, p.s.Pipe(ctx, e.Conn, side)
}

func (p *pipeHandler) Disconnect(_ context.Context, e gateway.DisconnectEvent) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ends = append(p.ends, e)
	return nil
}

func (p *pipeHandler) seen() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.frames
}

// pipeCounts counts the pipes.
type pipeCounts struct {
	NopObserver
	mu       sync.Mutex
	opened   int
	refused  int
	bytes    int
	ended    map[PipeEnd]int
	buffered int
}

func (o *pipeCounts) add(f func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	f()
}
func (o *pipeCounts) PipeOpened()           { o.add(func() { o.opened++ }) }
func (o *pipeCounts) PipeRefused()          { o.add(func() { o.refused++ }) }
func (o *pipeCounts) PipeEnded(why PipeEnd) { o.add(func() { o.ended[why]++ }) }
func (o *pipeCounts) PipeBytes(n int)       { o.add(func() { o.bytes += n }) }
func (o *pipeCounts) Buffered(delta int)    { o.add(func() { o.buffered += delta }) }

func (o *pipeCounts) want(t *testing.T, ended map[PipeEnd]int) {
	t.Helper()
	o.mu.Lock()
	defer o.mu.Unlock()
	total := 0
	for _, why := range []PipeEnd{PipeClosed, PipeIdle, PipeHalfOpen, PipeMismatched} {
		if o.ended[why] != ended[why] {
			t.Errorf("%d pipes ended by %s, want %d", o.ended[why], why, ended[why])
		}
		total += o.ended[why]
	}
	if o.opened != total {
		t.Errorf("%d pipes were opened, and %d ended", o.opened, total)
	}
}

// pipeRig is a server with pipes in a synctest bubble.
type pipeRig struct {
	*testing.T
	s    *Server
	h    *pipeHandler
	o    *pipeCounts
	dial func() *rawPeer
}

func withPipeRig(t *testing.T, test func(p *pipeRig), change ...func(*Options)) {
	synctest.Test(t, func(t *testing.T) {
		p := &pipeRig{T: t, h: &pipeHandler{}, o: &pipeCounts{ended: map[PipeEnd]int{}}}
		p.s, p.dial = bubble(t, p.h, append(change, func(o *Options) { o.Observer = p.o })...)
		p.h.s = p.s
		test(p)
	})
}

// side connects and says which side it is.
func (p *pipeRig) side(words string) *rawPeer {
	p.Helper()
	peer := p.dial()
	peer.want(ws.OpBinary, "who")
	peer.send(binaryMsg(words))
	synctest.Wait()
	return peer
}

// pair connects both sides of a pipe.
func (p *pipeRig) pair(id string) (a, b *rawPeer) {
	p.Helper()
	return p.side("g " + id + " a b"), p.side("g " + id + " b a")
}

// wantEnd expects a close frame with code, answers it, and expects EOF.
func (p *rawPeer) wantEnd(code gateway.CloseCode) {
	p.t.Helper()
	if err := p.leave(code); err != nil {
		p.t.Error(err)
	}
}

func TestPipePassesBytesBothWays(t *testing.T) {
	withPipeRig(t, func(p *pipeRig) {
		a, b := p.pair("1")
		a.sendAside(binaryMsg("from a"))
		b.want(ws.OpBinary, "from a")
		b.sendAside(binaryMsg("from b"))
		a.want(ws.OpBinary, "from b")
		a.sendAside(binaryMsg("")) // an empty message is forwarded too
		b.want(ws.OpBinary, "")
		if n := p.h.seen(); n != 2 {
			p.Errorf("the handler saw %d frames, want those of the handshake", n)
		}
		go a.send(clientClose(gateway.CloseNormal, ""))
		b.wantEnd(gateway.CloseNormal)
		if _, err := a.closed(gateway.CloseNormal); err != nil {
			p.Error(err)
		}
		synctest.Wait()
		p.o.want(t, map[PipeEnd]int{PipeClosed: 1})
		if p.o.bytes != 12 {
			p.Errorf("the observer counted %d bytes, want 12", p.o.bytes)
		}
	})
}

// A repeated call of Pipe changes nothing, whether the side still waits or is joined.
func TestPipeRepeated(t *testing.T) {
	withPipeRig(t, func(p *pipeRig) {
		repeat := func(id gateway.Conn, self, peer string) {
			if err := p.s.Pipe(t.Context(), id, gateway.Side{Group: "g", ID: "1", Self: self, Peer: peer}); err != nil {
				p.Errorf("a repeated Pipe for %s = %v, want nil", self, err)
			}
		}
		a := p.side("g 1 a b")
		repeat("c1", "a", "b")
		b := p.side("g 1 b a")
		repeat("c1", "a", "b")
		repeat("c2", "b", "a")
		a.sendAside(binaryMsg("still joined"))
		b.want(ws.OpBinary, "still joined")
	})
}

// What a side sends before the other has come waits in the transport, not in the relay.
func TestPipeSendsBeforeTheOtherHasCome(t *testing.T) {
	withPipeRig(t, func(p *pipeRig) {
		a := p.side("g 1 a b")
		a.sendAside(binaryMsg("early"))
		time.Sleep(29 * time.Second)
		b := p.side("g 1 b a")
		b.want(ws.OpBinary, "early")
	})
}

// A message is passed on as it comes, and arrives as one.
func TestPipePassesFragmentsOnAsTheyCome(t *testing.T) {
	withPipeRig(t, func(p *pipeRig) {
		a, b := p.pair("1")
		a.sendAside(masked(0x02, []byte("one ")))
		b.wantFragment(ws.OpBinary, false, "one ")
		go a.send(clientPing("in between"), masked(0x80, []byte("two")))
		a.want(ws.OpPong, "in between")
		b.wantFragment(ws.OpContinuation, true, "two")
		// An incomplete frame is also forwarded as it arrives.
		a.sendAside(append(maskedHeader(0x82, 1000), masked(0x82, []byte(repeat(400)))[8:]...))
		b.wantFragment(ws.OpBinary, false, repeat(400))
	})
}

func TestPipeHalfOpen(t *testing.T) {
	withPipeRig(t, func(p *pipeRig) {
		start := time.Now()
		a := p.side("g 1 a b")
		a.wantEnd(gateway.CloseGoingAway)
		if d := time.Since(start); d != 30*time.Second {
			p.Errorf("closed after %v, want 30s", d)
		}
		// The id is free again.
		p.pair("1")
		p.o.add(func() {
			if p.o.ended[PipeHalfOpen] != 1 {
				p.Errorf("ends are %v, want one PipeHalfOpen", p.o.ended)
			}
		})
	})
}

// A connection that never becomes a side of a pipe is closed after 30 s.
func TestPipeNotAdmittedInTime(t *testing.T) {
	withPipeRig(t, func(p *pipeRig) {
		start := time.Now()
		silent := p.dial()
		p.h.late = make(chan struct{})
		unanswered := p.side("g 1 a b")
		for _, peer := range []*rawPeer{silent, unanswered} {
			peer.wantClose(gateway.ClosePolicy)
			if d := time.Since(start); d < 30*time.Second || d > 31*time.Second {
				p.Errorf("closed after %v, want 30s to 31s", d)
			}
		}
		close(p.h.late)
	})
}

func TestPipeIdle(t *testing.T) {
	withPipeRig(t, func(p *pipeRig) {
		a, b := p.pair("1")
		go a.pongUntilClose() // the relay's own pings and their pongs do not keep a pipe alive
		start := time.Now()
		time.AfterFunc(100*time.Second, func() { a.send(binaryMsg("x")) })
		if op, _, err := b.pongUntilClose(); op != ws.OpClose || err != nil {
			p.Errorf("got %#x, %v, want a close frame", op, err)
		}
		if d := time.Since(start); d != 220*time.Second {
			p.Errorf("closed after %v, want 120 s after the message", d)
		}
		synctest.Wait()
		p.o.want(t, map[PipeEnd]int{PipeIdle: 1})
	})
}

// pongUntilClose answers pings until it reads a close frame or an error.
func (p *rawPeer) pongUntilClose() (ws.OpCode, []byte, error) {
	for {
		op, b, err := p.next()
		if op == ws.OpPing {
			_, err = p.Write(clientPong(b))
		}
		if err != nil || op == ws.OpClose {
			return op, b, err
		}
	}
}

// A peer that pings keeps its pipe, as with the published relay.
func TestPipePingsOfAPeerKeepIt(t *testing.T) {
	withPipeRig(t, func(p *pipeRig) {
		a, b := p.pair("1")
		go b.pongUntilClose()
		ended := make(chan time.Duration, 1)
		start := time.Now()
		go func() {
			_, _, _ = a.pongUntilClose()
			ended <- time.Since(start)
		}()
		for range 5 {
			time.Sleep(100 * time.Second)
			a.send(clientPing("x"))
		}
		if d := <-ended; d != 620*time.Second {
			p.Errorf("closed after %v, want 120 s after the last ping", d)
		}
	})
}

func TestPipeOneTooMany(t *testing.T) {
	withPipeRig(t, func(p *pipeRig) {
		var all []*rawPeer
		for id := range strings.FieldsSeq("1 2 3 4 5 6 7") {
			a, _ := p.pair(id)
			all = append(all, a)
		}
		p.side("g 8 a b") // half a pipe counts
		ninth := p.side("g 9 a b")
		ninth.wantEnd(gateway.CloseTryLater)
		p.side("other 9 a b") // another group is not affected
		all[0].goAway(gateway.CloseNormal)
		synctest.Wait()
		a, b := p.pair("9")
		a.sendAside(binaryMsg("x"))
		b.want(ws.OpBinary, "x")
		if p.o.refused != 1 {
			p.Errorf("%d pipes were refused, want 1", p.o.refused)
		}
	})
}

func TestPipeNone(t *testing.T) {
	withPipeRig(t, func(p *pipeRig) {
		p.side("g 1 a b").wantEnd(gateway.CloseTryLater)
	}, func(o *Options) { o.Pipes.PerGroup = -1 })
}

func TestPipeSidesThatDoNotFit(t *testing.T) {
	for name, words := range map[string]string{
		"wants another":     "g 1 b c",
		"is another":        "g 1 c a",
		"the same again":    "g 1 a b",
		"wanted by nobody":  "g 1 c d",
		"longer by a space": "g 1 b ab",
	} {
		t.Run(name, func(t *testing.T) {
			withPipeRig(t, func(p *pipeRig) {
				a := p.side("g 1 a b")
				b := p.side(words)
				b.wantEnd(gateway.ClosePolicy)
				a.wantEnd(gateway.ClosePolicy)
				synctest.Wait()
				p.o.want(t, map[PipeEnd]int{PipeMismatched: 1})
			})
		})
	}
}

// Pipe ids are scoped to their group.
func TestPipeMatchesWithinTheGroup(t *testing.T) {
	withPipeRig(t, func(p *pipeRig) {
		a := p.side("g 1 a b")
		p.side("h 1 b a")
		p.side("h 1 b a") // closes both of h
		b := p.side("g 1 b a")
		a.sendAside(binaryMsg("x"))
		b.want(ws.OpBinary, "x")
	})
}

// A third side is turned away, and the pipe goes on.
func TestPipeThirdSide(t *testing.T) {
	withPipeRig(t, func(p *pipeRig) {
		a, b := p.pair("1")
		p.side("g 1 a b").wantEnd(gateway.ClosePolicy)
		p.side("g 1 b a").wantEnd(gateway.ClosePolicy)
		a.sendAside(binaryMsg("x"))
		b.want(ws.OpBinary, "x")
	})
}

// If the first side leaves before the other arrives, its slot is freed at once and not after 30 s.
func TestPipeFirstSideLeaves(t *testing.T) {
	withPipeRig(t, func(p *pipeRig) {
		p.side("g 1 a b").goAway(gateway.CloseNormal)
		broken := p.side("g 2 a b")
		_ = broken.Close()
		synctest.Wait()
		p.o.want(t, map[PipeEnd]int{PipeClosed: 2})
	})
}

func TestPipeFrameSize(t *testing.T) {
	const limit = 1 << 20
	t.Run("the largest", func(t *testing.T) {
		withPipeRig(t, func(p *pipeRig) {
			a, b := p.pair("1")
			want := bytes.Repeat([]byte("0123456789abcdef"), limit/16)
			a.sendAside(masked(0x82, want))
			if got := b.message(); !bytes.Equal(got, want) {
				p.Errorf("got %d bytes, which are not those that were sent", len(got))
			}
		})
	})
	for name, frames := range map[string][]byte{
		"one more":         maskedHeader(0x82, limit+1),
		"far more":         maskedHeader(0x82, 1<<62),
		"more in the rest": bytes.Join([][]byte{masked(0x02, []byte("x")), maskedHeader(0x80, limit)}, nil),
	} {
		t.Run(name, func(t *testing.T) {
			withPipeRig(t, func(p *pipeRig) {
				a, b := p.pair("1")
				a.sendAside(frames)
				if op, _, _ := b.next(); op == ws.OpBinary && name != "more in the rest" {
					p.Error("the start of the oversized message was forwarded")
				}
				if _, err := a.closed(gateway.CloseTooLarge); err != nil {
					p.Error(err)
				}
			})
		})
	}
}

// fragment reads one frame, which need not be a whole message.
func (p *rawPeer) fragment() ws.Frame {
	p.t.Helper()
	f, err := wire.Read(p.br)
	if err != nil || f.Header.Masked || f.Header.Rsv != 0 {
		p.t.Fatalf("got %+v, %v, want an unmasked frame without RSV bits", f.Header, err)
	}
	return f
}

// message reads one message, which may come in fragments.
func (p *rawPeer) message() (all []byte) {
	p.t.Helper()
	for {
		f := p.fragment()
		if f.Header.OpCode == ws.OpPing {
			p.send(clientPong(f.Payload))
		}
		if f.Header.OpCode.IsControl() {
			continue
		}
		all = append(all, f.Payload...)
		if f.Header.Fin {
			return all
		}
	}
}

func (p *rawPeer) wantFragment(op ws.OpCode, fin bool, payload string) {
	p.t.Helper()
	if f := p.fragment(); f.Header.OpCode != op || f.Header.Fin != fin || string(f.Payload) != payload {
		p.t.Errorf("got %+v %.60q, want %#x %v %.60q", f.Header, f.Payload, op, fin, payload)
	}
}

func TestPipeText(t *testing.T) {
	withPipeRig(t, func(p *pipeRig) {
		a, b := p.pair("1")
		a.sendAside(text("words"))
		a.wantClose(gateway.CloseUnsupported)
		b.wantEnd(gateway.CloseGoingAway)
	})
}

// A side gets a normal close only if the other side closed normally between two messages. After any
// other end, it learns that the stream may be truncated.
func TestPipeEndsTellTheTruth(t *testing.T) {
	shut := func(code gateway.CloseCode) func(*pipeRig, *rawPeer) {
		return func(_ *pipeRig, a *rawPeer) { _, _ = a.Write(clientClose(code, "its own words")) }
	}
	write := func(b []byte) func(*pipeRig, *rawPeer) {
		return func(_ *pipeRig, a *rawPeer) { _, _ = a.Write(b) }
	}
	closed := func(code gateway.CloseCode, reason string) func(*pipeRig, *rawPeer) {
		return func(p *pipeRig, _ *rawPeer) { _ = p.s.Close(context.Background(), "c1", code, reason) }
	}
	for name, c := range map[string]struct {
		end    func(p *pipeRig, a *rawPeer)
		code   gateway.CloseCode
		reason string
	}{
		"leaves":                {shut(gateway.CloseNormal), gateway.CloseNormal, "the other side has left"},
		"leaves without a code": {write(masked(0x88, nil)), gateway.CloseNormal, "the other side has left"},
		"goes away":             {shut(gateway.CloseGoingAway), gateway.CloseGoingAway, "the other side ended with 1001"},
		"fails":                 {shut(gateway.CloseInternal), gateway.CloseGoingAway, "the other side ended with 1011"},
		"leaves in a message": {func(_ *pipeRig, a *rawPeer) {
			_, _ = a.Write(append(masked(0x02, []byte("half")), clientClose(gateway.CloseNormal, "")...))
		}, gateway.CloseGoingAway, "the other side left in the middle of a message"},
		"breaks": {func(_ *pipeRig, a *rawPeer) { _ = a.Close() }, gateway.CloseGoingAway, "the other side: transport broke"},
		"breaks in a frame": {func(_ *pipeRig, a *rawPeer) {
			_, _ = a.Write(maskedHeader(0x82, 10))
			_ = a.Close()
		}, gateway.CloseGoingAway, "the other side: transport broke"},
		"sends text":     {write(text("words")), gateway.CloseGoingAway, "the other side: pipe messages must be binary"},
		"sends nonsense": {write([]byte{0xf2, 0x80, 0, 0, 0, 0}), gateway.CloseGoingAway, "the other side: "},
		"sends too much": {write(maskedHeader(0x82, 1<<20+1)), gateway.CloseGoingAway, "the other side: message is too large"},
		"is revoked":     {closed(gateway.ClosePolicy, "revoked"), gateway.CloseGoingAway, "the other side: revoked"},
		// The Lambda functions close like this when they give no code.
		"is closed by the relay": {closed(gateway.CloseNormal, ""), gateway.CloseGoingAway, "the other side: closed by the relay"},
		"is silent": {func(p *pipeRig, _ *rawPeer) { p.s.conns.get("c1").closeSilent() },
			gateway.CloseGoingAway, "the other side: idle"},
		"reads too slowly": {func(p *pipeRig, _ *rawPeer) {
			c := p.s.conns.get("c1")
			c.mu.Lock()
			defer c.mu.Unlock()
			c.writeFailedLocked(os.ErrDeadlineExceeded)
		}, gateway.CloseGoingAway, "the other side: slow reader"},
		"shutdown": {func(p *pipeRig, _ *rawPeer) {
			_ = p.s.conns.get("c1").close(gateway.CloseGoingAway, "shutdown")
		}, gateway.CloseGoingAway, "the other side: shutdown"},
	} {
		t.Run(name, func(t *testing.T) {
			withPipeRig(t, func(p *pipeRig) {
				a, b := p.pair("1")
				go func() { _, _ = io.Copy(io.Discard, a.br) }()
				go c.end(p, a)
				f := b.fragment()
				for ; f.Header.OpCode != ws.OpClose; f = b.fragment() {
				}
				code, reason := ws.ParseCloseFrameData(f.Payload)
				if gateway.CloseCode(code) != c.code || !strings.HasPrefix(reason, c.reason) {
					p.Errorf("the other side was closed with %d %q, want %d %q", code, reason, c.code, c.reason)
				}
				go func() { _, _ = b.Write(clientClose(c.code, "")) }()
				_ = a.Close()
				_ = b.ended()
			})
		})
	}
}

// A side that does not read blocks the other's writes, and the pipe ends only at the idle limit.
// Meanwhile the relay buffers a bounded amount, whatever is sent.
func TestPipeBackpressure(t *testing.T) {
	for name, frame := range map[string]func() []byte{
		"large messages": func() []byte { return masked(0x82, make([]byte, 1<<20)) },
		"small messages": func() []byte { return bytes.Repeat(masked(0x82, make([]byte, 100)), 10000) },
		"small fragments": func() []byte {
			return append(masked(0x02, []byte("x")), bytes.Repeat(masked(0x00, []byte("x")), 1<<17)...)
		},
		"one huge message": func() []byte { return maskedHeader(0x02, 1<<20) },
	} {
		backpressure := func(t *testing.T, change ...func(*Options)) {
			withPipeRig(t, func(p *pipeRig) {
				a, b := p.pair("1")
				ended := make(chan time.Duration, 1)
				start := time.Now()
				go func() {
					_, _ = io.Copy(io.Discard, a.br)
					ended <- time.Since(start)
				}()
				var taken atomic.Int64
				var writer sync.WaitGroup
				defer writer.Wait()
				writer.Go(func() {
					for data := frame(); ; {
						for part := data; len(part) > 0; part = part[min(len(part), 1000):] {
							n, err := a.Write(part[:min(len(part), 1000)])
							taken.Add(int64(n))
							if err != nil {
								return
							}
							time.Sleep(time.Millisecond) // lets the clock run
						}
						if name == "one huge message" {
							data = make([]byte, 1<<16)
						}
					}
				})
				time.Sleep(119 * time.Second)
				p.o.add(func() {
					if p.o.buffered > 128<<10 {
						p.Errorf("%d bytes wait to be written, want at most 128 KiB", p.o.buffered)
					}
				})
				if n := taken.Load(); n > 256<<10 {
					p.Errorf("the relay took %d bytes that nobody reads, want at most 256 KiB", n)
				}
				if d := <-ended; d < 120*time.Second || d > 130*time.Second {
					p.Errorf("the pipe ended after %v, want 120s to 130s", d)
				}
				_ = b.Close()
			}, change...)
		}
		t.Run(name, func(t *testing.T) { backpressure(t) })
		t.Run(name+", TLS", func(t *testing.T) {
			serverTLS, _ := testCert()
			backpressure(t, func(o *Options) { o.TLS = serverTLS })
		})
	}
}

// Pongs for a peer that does not read them are bounded too.
func TestPipePingsWithoutReading(t *testing.T) {
	withPipeRig(t, func(p *pipeRig) {
		a, _ := p.pair("1")
		most := 0
		for {
			if _, err := a.Write(bytes.Repeat(clientPing(repeat(125)), 10)); err != nil {
				break
			}
			time.Sleep(time.Millisecond)
			p.o.add(func() { most = max(most, p.o.buffered) })
		}
		if most > 64<<10 {
			p.Errorf("%d bytes waited to be written, want at most 64 KiB", most)
		}
	})
}

// The slower side sets the pace, and nothing is lost.
func TestPipeSlowReader(t *testing.T) {
	withPipeRig(t, func(p *pipeRig) {
		a, b := p.pair("1")
		const messages = 50
		go io.Copy(io.Discard, a.br)
		go func() {
			for range messages + 5 {
				if _, err := a.Write(binaryMsg(repeat(10_000))); err != nil {
					return
				}
			}
		}()
		for range messages {
			time.Sleep(time.Minute)
			if got := b.message(); string(got) != repeat(10_000) {
				p.Fatalf("got %d bytes, want the 10000 that were sent", len(got))
			}
		}
		_ = a.Close()
	})
}

func TestPipeRate(t *testing.T) {
	withPipeRig(t, func(p *pipeRig) {
		a, b := p.pair("1")
		start := time.Now()
		go func() {
			for range 10 {
				a.send(binaryMsg(repeat(100_000)))
			}
		}()
		for range 10 {
			b.message()
		}
		// The first second's worth may come at once.
		if d := time.Since(start); d < 8*time.Second || d > 10*time.Second {
			p.Errorf("1 MB at 100 kB/s took %v, want 8s to 10s", d)
		}
		start = time.Now()
		b.sendAside(binaryMsg(repeat(100_000)))
		a.message()
		if d := time.Since(start); d > time.Second {
			p.Errorf("the other direction took %v, want at most 1s", d)
		}
	}, func(o *Options) { o.Pipes.Rate = 100_000 })
}

// A side may be made after Frame has returned; no second frame reaches the handler.
func TestPipeAnsweredLate(t *testing.T) {
	withPipeRig(t, func(p *pipeRig) {
		p.h.late = make(chan struct{})
		a := p.side("g 1 a b")
		b := p.side("g 1 b a")
		a.sendAside(binaryMsg("x"))
		synctest.Wait()
		close(p.h.late)
		b.want(ws.OpBinary, "x")
		if n := p.h.seen(); n != 2 {
			p.Errorf("the handler saw %d frames, want 2", n)
		}
	})
}

// Closing one connection, as a revocation does, ends both at once, even if the other does
// not read. The side that is closed gets nothing more.
func TestPipeClosedByTheRelay(t *testing.T) {
	withPipeRig(t, func(p *pipeRig) {
		a, b := p.pair("1")
		go func() { _, _ = a.Write(masked(0x82, make([]byte, 1<<20))) }() // nobody reads it
		synctest.Wait()
		id := gateway.Conn("c2") // b's
		start := time.Now()
		if err := p.s.Close(t.Context(), id, gateway.ClosePolicy, "revoked"); err != nil {
			p.Error(err)
		}
		go a.pongUntilClose()
		for total, f := 0, (ws.Frame{}); f.Header.OpCode != ws.OpClose; total += len(f.Payload) {
			f = b.fragment()
			if total > pipeBlock {
				p.Fatal("more than one block of data arrived after Close")
			}
		}
		time.Sleep(10 * time.Second)
		p.o.want(t, map[PipeEnd]int{PipeClosed: 1})
		if d := time.Since(start); d > 11*time.Second {
			p.Errorf("closing took %v, want at most 11s", d)
		}
		if err := p.s.Pipe(t.Context(), id, gateway.Side{}); !errors.Is(err, gateway.ErrGone) {
			p.Errorf("Pipe on a closed connection = %v, want ErrGone", err)
		}
	})
}

// Pipe fails on a connection that was not accepted for pipes.
func TestPipeOnlyWhereAccepted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, dial := bubble(t, plain{})
		dial()
		if err := s.Pipe(t.Context(), "c1", gateway.Side{}); !errors.Is(err, gateway.ErrNoPipes) {
			t.Error(err)
		}
	})
}

type plain struct{ gateway.Handler }

func (plain) Connect(context.Context, gateway.ConnectEvent) (gateway.ConnectResult, error) {
	return gateway.ConnectResult{}, nil
}
func (plain) Disconnect(context.Context, gateway.DisconnectEvent) error { return nil }

// TestPipeStress runs many pipes over TLS concurrently, with traffic in both directions, pings, a
// reader that leaves, and closes by the relay.
func TestPipeStress(t *testing.T) {
	serverTLS, clientTLS := testCert()
	h := &pipeHandler{}
	o := &pipeCounts{ended: map[PipeEnd]int{}}
	s := newServer(t, h, func(so *Options) {
		so.TLS = serverTLS
		so.TrustedProxies = nil
		so.Observer = o
		so.Pipes.PerGroup = 100
		so.PingEvery = 5 * time.Millisecond
	})
	h.s = s
	addr := serve(t, s)
	var wg, busy sync.WaitGroup
	busy.Add(20)
	for i := range 20 {
		wg.Go(func() { stressPipe(t, s, addr, clientTLS, i, &busy) })
	}
	wg.Wait()
}

func stressPipe(t *testing.T, s *Server, addr net.Addr, cfg *tls.Config, i int, busy *sync.WaitGroup) {
	id := string(rune('A' + i))
	open := func(self, peer string) *rawPeer {
		p := upgraded(t, dialTLS(t, addr, cfg))
		p.want(ws.OpBinary, "who")
		p.send(binaryMsg("g " + id + " " + self + " " + peer))
		return p
	}
	a, b := open("a", "b"), open("b", "a")
	const messages, size = 40, 50_000
	send := func(p *rawPeer, fill byte) {
		for n := range messages {
			if n%10 == 3 {
				p.send(clientPing("x"))
			}
			p.send(masked(0x82, bytes.Repeat([]byte{fill}, size)))
		}
	}
	read := func(p *rawPeer, fill byte) {
		want := bytes.Repeat([]byte{fill}, size)
		for n := range messages {
			if got := p.message(); !bytes.Equal(got, want) {
				t.Errorf("message %d of pipe %s is wrong", n, id)
				return
			}
		}
	}
	var wg sync.WaitGroup
	wg.Go(func() { send(a, 'a') })
	wg.Go(func() { send(b, 'b') })
	wg.Go(func() { read(a, 'b') })
	wg.Go(func() { read(b, 'a') })
	wg.Wait()
	busy.Done()
	busy.Wait()
	// End the pipe in every way at once.
	wg.Go(func() { _, _ = a.Write(masked(0x82, make([]byte, 1<<20))) })
	wg.Go(func() { _, _ = a.Write(clientClose(gateway.CloseNormal, "")) })
	wg.Go(func() { _ = b.Close() })
	wg.Go(func() { _ = s.Close(t.Context(), gateway.Conn(fmt.Sprintf("c%d", i)), gateway.ClosePolicy, "revoked") })
	wg.Go(func() { _, _ = io.Copy(io.Discard, a.br) })
	wg.Wait()
}
