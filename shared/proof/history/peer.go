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
	slowest      = 60 * time.Millisecond // of the networks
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

	sock     *socket
	network  uint16
	asleep   int // reasons not to connect
	failures int
	dials    int
	fuse     int // frames until the next mishap
	blast    func()
}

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
	s.up = way{h: h, latency: between(h.rand, 200*time.Microsecond, slowest)}
	s.down = s.up
	p.sock, h.sockets = s, append(h.sockets, s)
	h.Counts["connections"]++
	path, header := p.path, forwarded(p.network)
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
	if p.asleep++; p.sock != nil {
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

// suffer does a mishap. Half of those of the network wait for one of the next frames, so that
// they strike between a question and its answer.
func (p *peer) suffer(s Step) {
	switch {
	case s.Do == "twin": // p is a second phone with a copy of the app's state
		p.wake()
		p.h.after(min(s.For, 5*time.Second), p.sleep)
	case s.Do == "sleep" || s.Do == "vanish":
		p.strike(s)
		p.sleep()
		p.h.after(s.For, p.wake)
	case s.Do == "redial":
		p.redial()
	case s.N%2 == 0 || s.Do == "overlap":
		p.strike(s)
	default:
		p.fuse, p.blast = 1+s.N%7, func() { p.strike(s) }
	}
}

// count counts a frame towards a mishap that waits.
func (p *peer) count() {
	if p.fuse--; p.fuse == 0 && p.sock != nil {
		p.h.after(between(p.h.rand, p.sock.up.latency/2, 3*p.sock.up.latency), p.blast)
	}
}

func (p *peer) strike(step Step) {
	s := p.sock
	if s == nil || p.h.resting {
		return
	}
	p.h.note(s.name, "mishap: %s", step.Do)
	s.struck = cmp.Or(s.struck, p.h.now())
	switch step.Do {
	case "cut":
		s.cut()
	case "hole", "vanish":
		s.up.dead, s.down.dead = true, true
	case "deaf":
		s.down.dead = true
	case "stall":
		s.up.stalled = p.h.now() + step.For
		s.down.stalled = s.up.stalled
	case "overlap": // the old connection ends at about the time when the new one is admitted
		s.end("is left behind")
		p.connect()
		p.h.after(2*p.sock.up.latency+between(p.h.rand, time.Millisecond, slowest), s.release)
	case "roam": // what the old network still carries arrives late, or never
		s.up.stalled, s.up.dead, s.down.dead = p.h.now()+step.For/100, s.up.dead || step.N%3 == 0, true
		s.end("is left behind")
		p.network = 0
		p.connect()
	}
}
