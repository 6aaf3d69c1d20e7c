package chaos

import (
	"context"
	"fmt"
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
	// retry lets the visitor try again when its transport breaks.
	retry atomic.Bool

	mu   sync.Mutex
	sent map[uint32]time.Time
	live Latencies
	// login is how long the visitor took from the first packet to AuthOk.
	login Latencies

	stop    context.CancelFunc
	running sync.WaitGroup
}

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

// visitorAddress returns the source address of the n-th login. It changes every 20 logins, to stay
// below the per-address limit.
func visitorAddress(n int) dialOptions {
	return ownAddress(&member{id: 250<<16 | uint32(n/20)})
}

func milliseconds(d time.Duration) string {
	ms := float64(d) / float64(time.Millisecond)
	if ms < 10 {
		return fmt.Sprintf("%.1f", ms)
	}
	return fmt.Sprintf("%.0f", ms)
}

const (
	probeEvery = 20 * time.Millisecond
	visitEvery = 200 * time.Millisecond
)

// probe starts a probe on a group with two phones, which nothing else may use. It ends with the
// test at the latest.
func (s *scenario) probe(h *group) *probe {
	s.t.Helper()
	p := &probe{s: s, visitor: h.phones[1], sent: make(map[uint32]time.Time)}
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
	p.running.Go(func() { p.send(ctx) })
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

func (p *probe) send(ctx context.Context) {
	for sleep(ctx, probeEvery) {
		l := p.s.ledger.Write(p.agent.m.id, p.phone.m.id, true)
		p.mu.Lock()
		p.sent[l.N] = time.Now()
		p.mu.Unlock()
		if err := p.agent.post(300, l); err != nil {
			p.s.ledger.ReportFault("%s, a bystander: %v", p.agent.m, err)
			return
		}
	}
}

func (p *probe) visit(ctx context.Context) {
	for n := 0; sleep(ctx, visitEvery); n++ {
		began := time.Now()
		visitor, err := p.s.connect(ctx, p.visitor, visitorAddress(n))
		if err != nil {
			if p.retry.Load() {
				p.s.checkDisconnect(p.visitor, err, nil)
				continue
			}
			if ctx.Err() == nil {
				p.s.ledger.ReportFault("%s, a bystander: %v", p.visitor, err)
			}
			return
		}
		took := time.Since(began)
		p.mu.Lock()
		p.login = append(p.login, took)
		p.mu.Unlock()
		visitor.leave()
	}
}

// logins counts the visits so far.
func (p *probe) logins() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.login)
}

// end waits until everything that was sent has arrived, and returns what was
// measured since the beginning.
func (p *probe) end() (live, login Latencies) {
	p.s.t.Helper()
	p.stop()
	p.running.Wait()
	p.s.eventually("all live messages of the bystanders arrive", func() bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		return len(p.sent) == 0
	})
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.live, p.login
}

// sleep waits, and reports false when ctx has ended.
func sleep(ctx context.Context, d time.Duration) bool {
	return backoff.Sleep(ctx, d) == nil
}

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
