package bench

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"blindpost/shared/client/skald"
)

const (
	// inFlight is the total number of messages in flight while throughput is measured. Each pair gets
	// an equal share, clamped to minPairInFlight and maxPairInFlight.
	inFlight        = 4096
	maxPairInFlight = 64
	minPairInFlight = 4
)

// pairWindow is how many messages each of n pairs has in flight.
func pairWindow(n int) int { return min(max(inFlight/n, minPairInFlight), maxPairInFlight) }

// pair sends live messages, which the relay forwards without storing, from an agent to its client. A
// message's due time is its scheduled send time, from which latency is measured.
type pair struct {
	// set once
	agent, client *conn
	clock         time.Time // origin of all durations
	window        int
	looping       *atomic.Bool  // each message that arrives lets another one be sent
	recordFrom    *atomic.Int64 // latencies of messages that were due before are not counted

	// guarded by sendMu
	sendMu   sync.Mutex
	template *messageTemplate
	out      []byte
	credit   int

	sent, received atomic.Uint64

	// owned by the reader, except for latency, which is guarded by latencyMu
	reader    reader
	dues      []time.Duration
	latencyMu sync.Mutex
	latency   histogram
}

// send writes n messages at once.
func (p *pair) send(n int, due time.Duration) error {
	p.sendMu.Lock()
	defer p.sendMu.Unlock()
	return p.sendLocked(n, due)
}

func (p *pair) sendLocked(n int, due time.Duration) error {
	p.out = p.out[:0]
	for range n {
		p.out = p.template.append(p.out, due)
	}
	p.sent.Add(uint64(n))
	return p.agent.write(p.out)
}

// arrived credits the sender with n delivered messages, and refills the window once a quarter of it is
// free.
func (p *pair) arrived(n int) error {
	p.sendMu.Lock()
	defer p.sendMu.Unlock()
	p.credit += n
	if p.credit < max(p.window/4, 1) {
		return nil
	}
	n = p.credit
	p.credit = 0
	return p.sendLocked(n, time.Since(p.clock))
}

// receive is the client's read loop.
func (p *pair) receive() error {
	for {
		b, err := p.client.next()
		if err != nil {
			return fmt.Errorf("live client: %w", err)
		}
		m, ok := parseMessage(b)
		if !ok {
			return fmt.Errorf("live client: %w", unexpected(b))
		}
		if err := p.reader.take(m); err != nil {
			return fmt.Errorf("live client: %w", err)
		}
		p.dues = append(p.dues, m.due())
		if !p.client.pending() {
			if err := p.count(); err != nil {
				return fmt.Errorf("live agent: %w", err)
			}
		}
	}
}

// count records the messages that arrived in one read, and sends new ones if the run is looping.
func (p *pair) count() error {
	n := len(p.dues)
	from := time.Duration(p.recordFrom.Load())
	now := time.Since(p.clock)
	p.latencyMu.Lock()
	for _, due := range p.dues {
		if due >= from {
			p.latency.add(now - due)
		}
	}
	p.latencyMu.Unlock()
	p.dues = p.dues[:0]
	p.received.Add(uint64(n))
	if p.looping.Load() {
		return p.arrived(n)
	}
	return nil
}

// unexpected is an error about a frame that should not have come.
func unexpected(b []byte) error {
	f, err := decode(b)
	if err != nil {
		return err
	}
	return fmt.Errorf("received an unexpected frame (%T)", f.GetFrame())
}

// liveRun is a number of pairs.
type liveRun struct {
	pool       *connPool
	pairs      []*pair
	clock      time.Time
	looping    atomic.Bool
	recordFrom atomic.Int64
}

// openLive connects n pairs.
func openLive(pool *connPool, n, size int) (*liveRun, error) {
	paired, err := pool.pairUpAll(n)
	if err != nil {
		return nil, err
	}
	r := &liveRun{pool: pool, pairs: make([]*pair, n), clock: time.Now()}
	err = pool.each(n, setupConcurrency, func(i int) error {
		h := paired[i]
		c, err := pool.connectClient(h)
		if err != nil {
			return err
		}
		c.setTimeout(callTime)
		if err := c.barrier(); err != nil { // from here on it takes live messages
			return err
		}
		c.setTimeout(0)
		l, err := newMessageTemplate(h.client.PublicKey(), size, true, skald.AgentToClient)
		if err != nil {
			return err
		}
		r.pairs[i] = &pair{
			agent: h.agentConn, client: c, clock: r.clock, looping: &r.looping, recordFrom: &r.recordFrom,
			window:   pairWindow(n),
			template: l, reader: reader{from: h.agent.PublicKey(), size: size},
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	for _, p := range r.pairs {
		pool.watch("live agent", p.agent)
		pool.background(p.receive)
	}
	return r, nil
}

func (r *liveRun) received() (n uint64) {
	for _, p := range r.pairs {
		n += p.received.Load()
	}
	return n
}

func (r *liveRun) sent() (n uint64) {
	for _, p := range r.pairs {
		n += p.sent.Load()
	}
	return n
}

// throughput measures messages per second with a window of messages in flight.
func (r *liveRun) throughput(relay Relay, what string, warmup, measure time.Duration) (n uint64, l lap, err error) {
	r.recordFrom.Store(int64(measureNothing))
	r.looping.Store(true)
	err = r.pool.each(len(r.pairs), setupConcurrency, func(i int) error {
		p := r.pairs[i]
		return p.send(p.window, 0)
	})
	if err != nil {
		return 0, lap{}, err
	}
	if err := r.pool.pause(warmup); err != nil {
		return 0, lap{}, err
	}
	watch := start(relay, what, measure)
	n, err = r.pool.count(measure, r.received)
	l = watch.stop()
	r.looping.Store(false)
	if err != nil {
		return 0, lap{}, err
	}
	return n, l, r.settle()
}

// measureNothing is a value for recordFrom that no due time reaches, so that no latency is recorded.
const measureNothing = time.Duration(1<<63 - 1)

// settle waits until all that was sent has arrived.
func (r *liveRun) settle() error {
	return r.pool.settle(func() error {
		sent := r.sent()
		received := r.received()
		if received == sent && sent == r.sent() {
			return nil
		}
		return fmt.Errorf("%d of %d live messages have not arrived", sent-received, sent)
	})
}
