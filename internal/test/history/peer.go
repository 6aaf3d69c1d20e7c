package history

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/gobwas/ws"
)

const (
	pingEvery    = 30 * time.Second
	pongWithin   = 10 * time.Second
	answerWithin = 35 * time.Second
	maxLatency   = 60 * time.Millisecond // of any simulated network
)

// peer is an app that keeps one connection: it backs off, sleeps and changes its network.
type peer struct {
	h           *History
	who         string
	path, token string
	onOpen      func(*socket)
	onFrame     func(s *socket, data []byte, text bool)
	onEnd       func(*socket)
	// onWire, if set, sees each frame when it leaves the relay, even if it never arrives.
	onWire func(s *socket, data []byte)
	// onRefused, if set, takes API Gateway's error frame. Other peers connect again.
	onRefused func(*socket)

	sock             *socket
	network          uint16
	asleep           int // reasons not to connect
	failures         int
	dials            int
	framesUntilFault int // counts down to pendingFault
	pendingFault     func()
}

// forwarded returns the headers of a TLS proxy, with a distinct client address for each simulated network.
func forwarded(network uint16) string {
	return fmt.Sprintf("X-Forwarded-Proto: https\r\nX-Forwarded-For: 198.18.%d.%d\r\n", network>>8, network&255)
}

func (p *peer) connect() {
	if p.sock != nil || p.asleep > 0 {
		return
	}
	h := p.h
	p.dials++
	p.network = cmp.Or(p.network, uint16(h.rand.Uint32()))
	ctx, release := context.WithCancel(context.Background())
	s := &socket{peer: p, name: fmt.Sprintf("%s/%d", p.who, p.dials), dialled: h.now(), release: release, out: make(chan ws.Frame, 64+2*h.Cap)}
	s.up = simplexLink{h: h, latency: between(h.rand, 200*time.Microsecond, maxLatency)}
	s.down = s.up
	p.sock = s
	h.sockets = append(h.sockets, s)
	h.Counts["connections"]++
	path := p.path
	header := forwarded(p.network)
	if p.token != "" {
		header += "Authorization: Bearer " + p.token + "\r\n"
	}
	h.running.Go(func() { s.run(ctx, path, header) })
	s.expect("upgrade", func() bool { return s.opened != 0 })
}

// backOff connects again after up to 1, 2, 4 ... 60 s.
func (p *peer) backOff() {
	wait := min(time.Second<<min(p.failures, 6), time.Minute)
	if p.h.Brief {
		wait = min(wait/10, time.Second)
	}
	p.failures++
	dials := p.dials
	p.h.after(between(p.h.rand, wait/2, wait), func() {
		if p.dials == dials {
			p.connect()
		}
	})
}

func (p *peer) sleep() {
	p.asleep++
	if p.sock != nil {
		p.sock.close()
	}
}

func (p *peer) wake() {
	p.asleep--
	p.connect()
}

func (p *peer) redial() {
	p.sleep()
	p.wake()
}

// injectFault applies a peer fault. Half of the network faults wait for one of the next frames, so that
// they hit between a request and its answer.
func (p *peer) injectFault(s Step) {
	switch {
	case s.Do == "twin": // p is a second phone with a copy of the app's state
		p.wake()
		p.h.after(min(s.For, 5*time.Second), p.sleep)
	case s.Do == "sleep" || s.Do == "vanish":
		p.breakNetwork(s)
		p.sleep()
		p.h.after(s.For, p.wake)
	case s.Do == "redial":
		p.redial()
	case s.N%2 == 0 || s.Do == "overlap":
		p.breakNetwork(s)
	default:
		p.framesUntilFault = 1 + s.N%7
		p.pendingFault = func() { p.breakNetwork(s) }
	}
}

// count counts one frame towards the pending fault.
func (p *peer) count() {
	p.framesUntilFault--
	if p.framesUntilFault == 0 && p.sock != nil {
		p.h.after(between(p.h.rand, p.sock.up.latency/2, 3*p.sock.up.latency), p.pendingFault)
	}
}

// breakNetwork applies a network fault to the current connection. "cut" resets it, "hole" and "vanish" silently drop
// both directions, "deaf" drops only what the relay sends, and "stall" delays both directions.
func (p *peer) breakNetwork(step Step) {
	s := p.sock
	if s == nil || p.h.faultsEnded {
		return
	}
	p.h.note(s.name, "mishap: %s", step.Do)
	s.faultAt = cmp.Or(s.faultAt, p.h.now())
	switch step.Do {
	case "cut":
		s.cut()
	case "hole", "vanish":
		s.up.dead = true
		s.down.dead = true
	case "deaf":
		s.down.dead = true
	case "stall":
		s.up.stalled = p.h.now() + step.For
		s.down.stalled = s.up.stalled
	case "overlap": // the old connection ends at about the time when the new one is admitted
		s.end("is left behind")
		p.connect()
		p.h.after(2*p.sock.up.latency+between(p.h.rand, time.Millisecond, maxLatency), s.release)
	case "roam": // what the old network still carries arrives late, or never
		s.up.stalled = p.h.now() + step.For/100
		s.up.dead = s.up.dead || step.N%3 == 0
		s.down.dead = true
		s.end("is left behind")
		p.network = 0
		p.connect()
	}
}
