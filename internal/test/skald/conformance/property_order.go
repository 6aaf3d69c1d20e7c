package conformance

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"blindpost/internal/test/skald/rawpeer"
	"blindpost/shared/dialect/skald/skaldpb"
)

// orderChecker checks the messages that a recipient reads over many connections. No message may
// overtake another of the same sender, because an app rejects the late one, which amounts to loss.
//
// Like a real app, it ignores the frames and pings of a connection that it has abandoned.
type orderChecker struct {
	mu      sync.Mutex
	current int // number of the connection in use, 0 for none
	senders map[string]*senderHistory
	faults  []string
	got     int           // messages seen in the current connection
	changed chan struct{} // has a token when got has grown
	repeats int           // messages seen again on a later connection
	settled int           // the relay knows that all numbers below it have arrived
}

// senderHistory records the messages seen from one sender.
type senderHistory struct {
	name string
	seen map[int]bool
	high int // highest number seen ever
	// The same for one connection, where nothing repeats.
	connection int
	last       int
}

func newOrderChecker() *orderChecker {
	return &orderChecker{senders: make(map[string]*senderHistory), changed: make(chan struct{}, 1)}
}

// expect registers a sender. Call it before anything arrives.
func (l *orderChecker) expect(id *rawpeer.Identity) {
	l.senders[string(id.Pub)] = &senderHistory{name: id.Name, seen: make(map[int]bool)}
}

// connection makes a connection the current one, and returns the function for its dialOptions.watch.
func (l *orderChecker) connection(number int) func(*skaldpb.RelayFrame) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.current = number
	l.got = 0
	return func(f *skaldpb.RelayFrame) { l.read(number, f) }
}

// abandon makes the recipient ignore its current connection.
func (l *orderChecker) abandon(p *peer) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.current = 0
	p.ignoresPings.Store(true)
}

func (l *orderChecker) read(number int, f *skaldpb.RelayFrame) {
	m := f.GetMessage()
	l.mu.Lock()
	defer l.mu.Unlock()
	if m == nil || number != l.current {
		return
	}
	l.got++
	select {
	case l.changed <- struct{}{}:
	default:
	}
	from := l.senders[string(m.GetPeer())]
	if from == nil {
		l.fault("a message from an unknown sender")
		return
	}
	n, ok := numberOf(m)
	if !ok {
		l.fault("%s: message %q with live=%v", from.name, labelOf(m.GetCiphertext()), m.GetLive())
		return
	}
	if from.connection == number && n <= from.last {
		l.fault("%s: message %d after %d on one connection", from.name, n, from.last)
	}
	switch {
	case n < l.settled:
		l.fault("%s: message %d comes after its round was confirmed", from.name, n)
	case !from.seen[n] && n < from.high:
		l.fault("%s: message %d comes after %d was read", from.name, n, from.high)
	case from.seen[n] && m.GetLive():
		l.fault("%s: live message %d comes twice", from.name, n)
	case from.seen[n]:
		l.repeats++
	}
	from.seen[n] = true
	from.high = max(from.high, n)
	from.connection = number
	from.last = n
}

func (l *orderChecker) fault(format string, args ...any) {
	if len(l.faults) < 20 {
		l.faults = append(l.faults, fmt.Sprintf(format, args...))
	}
}

// has reports whether the message was seen.
func (l *orderChecker) has(id *rawpeer.Identity, n int) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.senders[string(id.Pub)].seen[n]
}

// wait waits up to limit until the current connection has seen the given number of messages.
func (l *orderChecker) wait(messages int, limit time.Duration) {
	timeout := time.NewTimer(limit)
	defer timeout.Stop()
	for {
		l.mu.Lock()
		enough := l.got >= messages
		l.mu.Unlock()
		if enough {
			return
		}
		select {
		case <-l.changed:
		case <-timeout.C:
			return
		}
	}
}

// numbered makes the n-th message of a sender, and numberOf reads it.
func (r *relay) numbered(n int, live bool) rawpeer.Content {
	m := r.message("%d live=%v", n, live)
	m.Live = live
	return m
}

func numberOf(m *skaldpb.Message) (int, bool) {
	var n int
	var live bool
	if _, err := fmt.Sscanf(labelOf(m.GetCiphertext()), "%d live=%t", &n, &live); err != nil {
		return 0, false
	}
	return n, live == m.GetLive()
}

// flood sends to one recipient from the number next on until told to stop, live and stored mixed, and
// returns the numbers of those messages that the relay has accepted to store:
// the answer to a PresenceRequest came after them, and no queue_full before it.
// accepted counts them as it goes. It runs in a goroutine of its own and returns
// errors.
func flood(p *peer, to *rawpeer.Identity, next int, stop <-chan struct{}, rng *rand.Rand, accepted *atomic.Int64) (stored []int, err error) {
	for {
		select {
		case <-stop:
			return stored, nil
		default:
		}
		var batch []int
		for range 1 + rng.IntN(4) {
			m := p.r.numbered(next, rng.IntN(3) == 0)
			if err := p.post(m.To(to.Pub)); err != nil {
				return stored, fmt.Errorf("failed to send message %d: %w", next, err)
			}
			if !m.Live {
				batch = append(batch, next)
			}
			next++
		}
		refused, err := p.awaitOutcome()
		if err != nil {
			return stored, fmt.Errorf("failed to read the outcome of message %d: %w", next-1, err)
		}
		if !refused {
			stored = append(stored, batch...)
			accepted.Add(int64(len(batch)))
		}
	}
}

// awaitOutcome waits until the relay has handled the peer's messages, and reports whether it refused one.
func (p *peer) awaitOutcome() (refused bool, err error) {
	if err := p.post(rawpeer.PresenceRequest()); err != nil {
		return false, err
	}
	for {
		f, err := p.frame()
		switch {
		case err != nil:
			return refused, err
		case f.GetPresenceList() != nil:
			return refused, nil
		case f.GetError().GetCode() == "queue_full":
			refused = true
		case f.GetPeerOffline() == nil && f.GetPresenceEvent() == nil:
			return refused, fmt.Errorf("unexpected %s", rawpeer.Describe(f))
		}
	}
}

// propertyOrder checks that no stored message is lost, and that none overtakes another of the same sender.
// Twenty senders write live and stored messages without a pause, while the recipient reconnects a hundred
// times.
func propertyOrder(toAgent bool) func(t *testing.T, r *relay) {
	return func(t *testing.T, r *relay) {
		const senders = 20
		reconnects := rounds(100)
		random := seeded(t, 0)
		h := r.namespace(t)
		agent := h.dialAgent()
		recipient := h.agent
		all := h.phones(agent, senders)
		writing := make(map[*rawpeer.Identity]*peer)
		dial := h.dialAgent
		if !toAgent {
			recipient = all[0].Identity
			dial = all[0].dial
			writing[h.agent] = agent
			all = all[1:]
		} else {
			agent.drop()
		}
		for _, ph := range all {
			writing[ph.Identity] = ph.dial()
		}

		checker := newOrderChecker()
		for id := range writing {
			checker.expect(id)
		}
		stop := make(chan struct{})
		var accepted atomic.Int64
		var mu sync.Mutex
		stored := make(map[*rawpeer.Identity][]int)
		var wg sync.WaitGroup
		for id, p := range writing {
			rng := rand.New(rand.NewPCG(random.Uint64(), 0))
			wg.Go(func() {
				numbers, err := flood(p, recipient, 1, stop, rng, &accepted)
				if err != nil {
					t.Errorf("%s failed while flooding: %v", id, err)
				}
				mu.Lock()
				defer mu.Unlock()
				stored[id] = numbers
			})
		}

		for i := range reconnects {
			proxy := r.proxy(t)
			p := dial(dialOptions{through: proxy, watch: checker.connection(i + 1)})
			checker.wait(random.IntN(40), 40*time.Millisecond)
			checker.abandon(p)
			switch random.IntN(5) {
			case 0:
				p.close()
			case 1:
				p.drop()
			case 2:
				proxy.Cut()
			case 3:
				proxy.Freeze()
			case 4: // the old one is left open for the relay to replace
			}
			if t.Failed() {
				break
			}
		}
		close(stop)
		wg.Wait()
		last := dial(dialOptions{watch: checker.connection(reconnects + 1)})

		mu.Lock()
		defer mu.Unlock()
		count := 0
		missing := 0
		deadline := time.Now().Add(waitTimeout)
		// Every accepted message must arrive. That is required only of a relay that confirms delivery by pings.
		for id, numbers := range stored {
			for _, n := range numbers {
				count++
				for r.KnowsDelivery && !checker.has(id, n) && time.Now().Before(deadline) {
					time.Sleep(time.Millisecond)
				}
				if r.KnowsDelivery && !checker.has(id, n) {
					missing++
					if missing <= 10 {
						t.Errorf("%s: stored message %d is lost", id, n)
					}
				}
			}
		}
		if missing > 0 {
			t.Errorf("%d of %d stored messages are lost", missing, count)
		}
		if _, err := last.skipToBarrier(); err != nil {
			t.Errorf("the last connection: %v", err)
		}
		checker.mu.Lock()
		defer checker.mu.Unlock()
		for _, fault := range checker.faults {
			t.Error(fault)
		}
		t.Logf("%d stored messages, %d repeated", count, checker.repeats)
	}
}

// skipToBarrier sends a PresenceRequest, and discards and counts all frames before its answer.
func (p *peer) skipToBarrier() (frames int, err error) {
	if err := p.post(rawpeer.PresenceRequest()); err != nil {
		return 0, err
	}
	for {
		f, err := p.frame()
		if err != nil || f.GetPresenceList() != nil {
			return frames, err
		}
		frames++
	}
}
