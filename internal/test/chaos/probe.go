package chaos

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"blindpost/shared/base/backoff"
)

// probe measures what bystanders notice of a fault that hits others. An agent sends periodic live
// messages to a phone, which records their latency. A second phone, the visitor, logs in and leaves
// repeatedly. None of them may see an error.
type probe struct {
	s       *scenario
	agent   *peer
	phone   *peer
	visitor *member
	pace
	// retry lets the visitor try again when its transport breaks.
	retry atomic.Bool
	dials int // of the visitor

	mu   sync.Mutex
	sent map[uint32]time.Time
	live Latencies
	// login is how long the visitor took from the first packet to AuthOk.
	login Latencies

	stop    context.CancelFunc
	running sync.WaitGroup
}

// pace holds the mean intervals of a probe.
type pace struct {
	liveEvery time.Duration
	away      time.Duration // between two visits
	// If storedEvery is set, the visitor gets stored messages, and stays connected for stay.
	storedEvery, stay time.Duration
}

// returnBound is how long a client may take to connect under load, with its retries. In a storm of 2,000
// clients, that takes 2 to 4 s on two cores that do nothing else.
const returnBound = 90 * time.Second

// Latencies prints as percentiles.
type Latencies []time.Duration

func (l Latencies) String() string {
	if len(l) == 0 {
		return "none"
	}
	sorted := slices.Clone(l)
	slices.Sort(sorted)
	at := func(q float64) string { return milliseconds(sorted[int(q*float64(len(sorted)-1))]) }
	return fmt.Sprintf("p50 %s, p99 %s, most %s ms", at(0.5), at(0.99), at(1))
}

// visitorAddress returns the source address of the visitor's next login. It changes every 20 logins, to stay
// below the per-address limit.
func (p *probe) visitorAddress() dialOptions {
	p.dials++
	return ownAddress(&member{id: 250<<16 | p.visitor.id%256<<8 | uint32(p.dials/20)%256})
}

func milliseconds(d time.Duration) string {
	ms := float64(d) / float64(time.Millisecond)
	if ms < 10 {
		return fmt.Sprintf("%.1f", ms)
	}
	return fmt.Sprintf("%.0f", ms)
}

// probe starts a probe on a group with two phones, which nothing else may use. It ends with the
// test at the latest.
func (s *scenario) probe(h *group) *probe {
	s.t.Helper()
	return s.pacedProbe(h, pace{liveEvery: 20 * time.Millisecond, away: 200 * time.Millisecond})
}

// pacedProbe is like probe, at a given pace.
func (s *scenario) pacedProbe(h *group, at pace) *probe {
	s.t.Helper()
	p := &probe{s: s, visitor: h.phones[1], pace: at, sent: make(map[uint32]time.Time)}
	p.agent = s.mustConnect(h.agent, s.dialOptionsOf(h.agent))
	phone, err := s.login(s.t.Context(), h.phones[0], s.dialOptionsOf(h.phones[0]))
	if err != nil {
		s.t.Fatalf("failed to log in as %s: %v", h.phones[0], err)
	}
	phone.arrived = p.arrived
	phone.listen()
	p.phone = phone
	ctx, stop := context.WithCancel(context.Background())
	p.stop = stop
	p.running.Go(func() { p.send(ctx, phone.m, true, p.liveEvery) })
	if p.storedEvery > 0 {
		p.running.Go(func() { p.send(ctx, p.visitor, false, p.storedEvery) })
	}
	p.running.Go(func() { p.visit(ctx) })
	s.t.Cleanup(func() {
		stop()
		p.running.Wait()
		p.agent.abort()
		p.phone.abort()
	})
	return p
}

func (p *probe) arrived(l Message) {
	now := time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.live = append(p.live, now.Sub(p.sent[l.N]))
	delete(p.sent, l.N)
}

func (p *probe) send(ctx context.Context, to *member, live bool, every time.Duration) {
	for sleep(ctx, jitter(every)) {
		if err := p.agent.post(300, p.next(to, live)); err != nil {
			p.s.ledger.ReportFault("%s, a bystander: %v", p.agent.m, err)
			return
		}
	}
}

// next numbers a message. Nothing excuses the loss or the refusal of a bystander's message, so it must arrive.
// The ledger checks that for a stored one, and end for a live one.
func (p *probe) next(to *member, live bool) Message {
	l := p.s.ledger.Write(p.agent.m.id, to.id, live)
	if !live {
		p.s.ledger.accept(l)
		return l
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sent[l.N] = time.Now()
	return l
}

func (p *probe) visit(ctx context.Context) {
	for sleep(ctx, jitter(p.away)) {
		visitor := p.connectVisitor(ctx)
		if visitor == nil {
			return
		}
		if p.stay > 0 {
			select {
			case <-visitor.done:
				p.s.ledger.ReportFault("%s, a bystander, is cut off: %v", p.visitor, visitor.err)
			case <-time.After(jitter(p.stay)):
			case <-ctx.Done():
			}
		}
		visitor.leave()
	}
}

// connectVisitor returns nil if ctx has ended, or if the visitor cannot connect, which is a fault.
func (p *probe) connectVisitor(ctx context.Context) *peer {
	began := time.Now()
	for {
		visitor, err := p.s.connect(ctx, p.visitor, p.visitorAddress())
		switch {
		case err == nil:
			p.mu.Lock()
			defer p.mu.Unlock()
			p.login = append(p.login, time.Since(began))
			return visitor
		case ctx.Err() != nil:
			return nil
		case !p.retry.Load() || time.Since(began) > returnBound:
			p.s.ledger.ReportFault("%s, a bystander: %v", p.visitor, err)
			return nil
		}
		p.s.checkDisconnect(p.visitor, err, nil)
		sleep(ctx, p.away)
	}
}

// logins counts the visits so far.
func (p *probe) logins() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.login)
}

// liveMissing counts the live messages that were sent and have not arrived.
func (p *probe) liveMissing() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.sent)
}

// end waits until everything that was sent has arrived, and returns what was
// measured since the beginning.
func (p *probe) end() (live, login Latencies) {
	p.s.t.Helper()
	p.stop()
	p.running.Wait()
	p.s.eventually("all live messages of the bystanders arrive", func() bool { return p.liveMissing() == 0 })
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.live, p.login
}

// sleep waits, and reports false when ctx has ended.
func sleep(ctx context.Context, d time.Duration) bool {
	return backoff.Sleep(ctx, d) == nil
}

// jitter returns a random duration whose mean is d.
func jitter(d time.Duration) time.Duration { return d/2 + rand.N(d) }

// converse connects an agent and a phone, and returns a function that sends a live message from
// each to the other and waits for it.
func (s *scenario) converse(h *group) (once func()) {
	s.t.Helper()
	heard := make(chan Message, 16)
	var ends []*peer
	for _, m := range []*member{h.agent, h.phones[0]} {
		p, err := s.login(s.t.Context(), m, dialOptions{})
		if err != nil {
			s.t.Fatalf("failed to log in as %s: %v", m, err)
		}
		p.arrived = func(l Message) { heard <- l }
		p.listen()
		s.t.Cleanup(p.abort)
		ends = append(ends, p)
	}
	return func() {
		s.t.Helper()
		for i, from := range ends {
			l := s.ledger.Write(from.m.id, ends[1-i].m.id, true)
			if err := from.post(300, l); err != nil {
				s.t.Errorf("failed to send from %s: %v", from.m, err)
				return
			}
			select {
			case <-heard:
			case <-time.After(stepTimeout):
				s.t.Errorf("%v does not arrive", l)
			}
		}
	}
}
