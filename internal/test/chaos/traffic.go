package chaos

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gobwas/ws"

	"blindpost/shared/gateway"
)

// worker keeps one agent or phone connected and sending, whatever happens to the relay. Each batch is
// followed by a barrier, a request whose answer shows that the relay has handled the batch. Sometimes
// the worker disconnects on purpose.
type worker struct {
	s      *scenario
	m      *member
	to     []*member
	chance *rand.Rand
	workload
}

// workload describes how workers behave.
type workload struct {
	size      int           // mean size of a ciphertext, in bytes
	pause     time.Duration // mean pause between batches
	leaving   float64       // probability of disconnecting after a batch
	away      time.Duration // longest time offline
	liveShare float64       // the share of live messages
	// failing reports whether a fault is being injected that excuses close code 1011 (internal error).
	failing func() bool
}

// traffic is a set of workers that run concurrently.
type traffic struct {
	s         *scenario
	workers   []*worker
	connected atomic.Int64
	writing   atomic.Int64 // batches that are under way
	// quiet is closed to stop the workers from sending. Calling end makes them disconnect.
	quiet   chan struct{}
	ctx     context.Context
	end     context.CancelFunc
	running sync.WaitGroup
	logins  atomic.Int64
}

// startTraffic starts a worker for each member of the groups.
func (s *scenario) startTraffic(groups []*group, h workload, seed uint64) *traffic {
	c := &traffic{s: s, quiet: make(chan struct{})}
	c.ctx, c.end = context.WithCancel(s.t.Context())
	add := func(m *member, to ...*member) {
		chance := rand.New(rand.NewPCG(seed, uint64(len(c.workers))))
		c.workers = append(c.workers, &worker{s: s, m: m, to: to, chance: chance, workload: h})
	}
	for _, g := range groups {
		add(g.agent, g.phones...)
		for _, ph := range g.phones {
			add(ph, g.agent)
		}
	}
	s.t.Cleanup(func() {
		c.end()
		c.running.Wait()
	})
	for _, p := range c.workers {
		c.running.Go(func() { p.run(c) })
	}
	return c
}

// stopSending waits for the last batches. The workers stay connected, or reconnect, to read.
func (c *traffic) stopSending() {
	c.s.t.Helper()
	close(c.quiet)
	c.s.eventually("everybody is quiet", func() bool { return c.writing.Load() == 0 })
}

// disconnect closes all connections cleanly.
func (c *traffic) disconnect() {
	c.end()
	c.running.Wait()
}

// allConnected reports whether everybody is connected.
func (c *traffic) allConnected() bool { return int(c.connected.Load()) == len(c.workers) }

func (c *traffic) sendingStopped() bool {
	select {
	case <-c.quiet:
		return true
	default:
		return false
	}
}

func (p *worker) run(c *traffic) {
	const firstWait, longestWait = 10 * time.Millisecond, 160 * time.Millisecond
	wait := firstWait
	for c.ctx.Err() == nil {
		peer, err := p.s.connect(c.ctx, p.m, dialOptions{})
		if err != nil {
			p.s.checkDisconnect(p.m, err, p.failing)
			sleep(c.ctx, time.Duration(p.chance.Int64N(int64(wait))))
			wait = min(2*wait, longestWait)
			continue
		}
		wait = firstWait
		c.connected.Add(1)
		c.logins.Add(1)
		p.talk(c, peer)
		p.listenOn(c, peer)
		c.connected.Add(-1)
	}
}

// talk sends batches until sending is stopped, or the worker decides to disconnect.
func (p *worker) talk(c *traffic, peer *peer) {
	refused := 0
	for c.ctx.Err() == nil {
		c.writing.Add(1)
		if c.sendingStopped() {
			c.writing.Add(-1)
			return
		}
		err := p.batch(peer, &refused)
		c.writing.Add(-1)
		if err != nil {
			peer.abort()
			p.s.checkDisconnect(p.m, err, p.failing)
			return
		}
		if p.chance.Float64() < p.leaving {
			switch p.chance.IntN(3) {
			case 0:
				peer.leave()
			case 1:
				peer.abort()
			case 2:
				peer.abort()
				p.connectAndDrop(c)
			}
			sleep(c.ctx, time.Duration(p.chance.Int64N(int64(p.away))))
			return
		}
		sleep(c.ctx, time.Duration(p.chance.Int64N(int64(2*p.pause))))
	}
}

// connectAndDrop connects and is gone again before it has read anything.
func (p *worker) connectAndDrop(c *traffic) {
	sleep(c.ctx, time.Duration(p.chance.Int64N(int64(p.away)))) // something comes meanwhile
	peer, err := p.s.login(c.ctx, p.m, dialOptions{})
	if err != nil {
		p.s.checkDisconnect(p.m, err, p.failing)
		return
	}
	c.logins.Add(1)
	sleep(c.ctx, time.Duration(p.chance.Int64N(int64(20*time.Millisecond))))
	peer.w.abort()
}

// listenOn reads as long as there is a connection. At the end it leaves.
func (p *worker) listenOn(c *traffic, peer *peer) {
	select {
	case <-peer.done:
		p.s.checkDisconnect(p.m, peer.err, p.failing)
	case <-c.ctx.Done():
		peer.leave()
	}
}

// batch writes some messages to one recipient and finds out whether they were
// accepted. A refusal does not say which one it is for, so none of them counts
// then.
func (p *worker) batch(peer *peer, refused *int) error {
	to := p.to[p.chance.IntN(len(p.to))]
	var messages, stored []Message
	for range 1 + p.chance.IntN(8) {
		l := p.s.ledger.Write(p.m.id, to.id, p.chance.Float64() < p.liveShare)
		messages = append(messages, l)
		if !l.Live {
			stored = append(stored, l)
		}
	}
	if err := peer.post(p.size/2+p.chance.IntN(p.size), messages...); err != nil {
		return err
	}
	n, err := peer.barrier()
	if err != nil {
		return err
	}
	if n == *refused {
		p.s.ledger.accept(stored...)
	}
	*refused = n
	return nil
}

// checkDisconnect records a fault if the injected faults do not explain err. failing, if set, says
// whether the relay may have failures of its own at the moment.
func (s *scenario) checkDisconnect(m *member, err error, failing func() bool) {
	var closed *closeError
	var upgrade ws.StatusError
	ownFault := false
	switch {
	case errors.As(err, &closed):
		switch gateway.CloseCode(closed.code) {
		case gateway.CloseNormal, gateway.CloseGoingAway:
			return
		case gateway.CloseInternal:
			ownFault = true
		}
	case errors.As(err, &upgrade):
		ownFault = upgrade >= 500
	case errors.Is(err, errSilent):
	default:
		if _, ok := errors.AsType[*authError](err); !ok {
			return // the transport broke
		}
	}
	if !ownFault || failing == nil || !failing() {
		s.ledger.ReportFault("%s: %v", m, err)
	}
}
