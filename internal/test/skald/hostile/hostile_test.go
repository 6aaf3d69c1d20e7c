package hostile

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"runtime/debug"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/internal/test/util/seeds"
	"blindpost/internal/test/util/shortform"
	"blindpost/shared/client/skald"
)

// world is a malicious relay with an agent and two phones.
type world struct {
	rng    *rand.Rand
	relay  *Relay
	server *http.Server
	pipes  *pipes
	idRand *seeded
	marker string

	agent   *endpoint
	phones  []*endpoint
	copies  []*endpoint
	tasks   sync.WaitGroup
	windows int
	malice  float64
	lying   bool

	mu       sync.Mutex
	sent     map[string]sentText
	requests []skald.PairingRequest
	broken   []string
	counts   map[string]int
}

type sentText struct {
	from, to skald.PublicKey
	text     string
}

const steps = 60

func newWorld(seed uint64) *world {
	w := &world{
		rng:    rand.New(rand.NewPCG(seed, 2)),
		pipes:  &pipes{conns: make(chan net.Conn), closed: make(chan struct{})},
		marker: fmt.Sprintf("secret-%d", seed),
		sent:   make(map[string]sentText),
		counts: make(map[string]int),
	}
	w.idRand = w.random()
	w.relay = New(seed, w.marker+" ")
	w.malice = 0.05 + 0.5*w.rng.Float64()
	w.server = &http.Server{Handler: w.relay}
	go func() { _ = w.server.Serve(w.pipes) }()
	w.agent = w.newEndpoint("agent")
	w.agent.begin()
	for _, name := range []string{"Ana", "Ben"} {
		p := w.newEndpoint(name)
		p.begin()
		w.phones = append(w.phones, p)
	}
	return w
}

func (w *world) all() []*endpoint { return slices.Concat([]*endpoint{w.agent}, w.phones, w.copies) }

func (w *world) violate(format string, args ...any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.violateLocked(format, args...)
}

func (w *world) violateLocked(format string, args ...any) {
	w.broken = append(w.broken, fmt.Sprintf(format, args...))
}

func (w *world) count(what string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.countLocked(what)
}

func (w *world) countLocked(what string) { w.counts[what]++ }

// dial connects to the relay, and to nothing else.
func (w *world) dial(ctx context.Context, _, address string) (net.Conn, error) {
	if address != "localhost:80" {
		w.violate("an end has dialled %s", address)
		return nil, errors.New("not here")
	}
	return w.pipes.dial(ctx)
}

// spawn runs f in the background, because f waits for an answer that only a later step produces.
func (w *world) spawn(ctx context.Context, f func(context.Context)) {
	w.tasks.Go(func() {
		ctx, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		f(ctx)
	})
	synctest.Wait() // in a fixed order
}

// run performs the random actions of one seed.
func (w *world) run(ctx context.Context) {
	if w.rng.IntN(4) > 0 {
		// Most relays are honest until there is something to gain.
		w.step(3)
		for range w.phones {
			w.pair(ctx)
			w.step(10)
		}
	}
	w.lying = true
	w.relay.SetMalice(w.malice)
	for range steps {
		w.act(ctx)
		w.step(1 + w.rng.IntN(3))
		w.check()
	}
	w.step(20)
	for _, e := range w.all() {
		e.stop()
	}
	w.tasks.Wait()
	w.relay.Close()
	_ = w.server.Close()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.broken = append(w.broken, w.relay.Broken()...)
	maps.Copy(w.counts, w.relay.Done())
}

// step lets the relay work, and lie, while a little time passes.
func (w *world) step(times int) {
	for range times {
		synctest.Wait()
		w.relay.Step()
		synctest.Wait()
		if w.lying && w.rng.IntN(3) == 0 {
			w.relay.Mischief()
			synctest.Wait()
		}
		w.compareFingerprints()
		time.Sleep(time.Duration(1+w.rng.IntN(1000)) * time.Millisecond)
	}
}

// compareFingerprints simulates a user who gives Approve the fingerprint that the phone shows. The
// user never makes a mistake, and the agent refuses a mismatch.
func (w *world) compareFingerprints() {
	w.mu.Lock()
	requests := w.requests
	w.requests = nil
	w.mu.Unlock()
	for _, r := range requests {
		p := w.phones[w.rng.IntN(len(w.phones))]
		for _, e := range w.phones {
			if e.key() == r.Peer.Key {
				p = e
			}
		}
		seen, ok := p.phone.Fingerprint()
		if !ok {
			continue
		}
		agent := w.agent.agent
		w.spawn(context.Background(), func(ctx context.Context) {
			err := agent.Approve(ctx, r.Peer.Key, seen)
			w.mu.Lock()
			defer w.mu.Unlock()
			switch {
			case errors.Is(err, skald.ErrFingerprint):
				w.countLocked("other digits")
			case err == nil:
				w.countLocked("approved")
			}
		})
	}
}

// act performs one random action of the users. The case bounds are cumulative percentages.
func (w *world) act(ctx context.Context) {
	ends := w.all()
	e := ends[w.rng.IntN(len(ends))]
	switch n := w.rng.IntN(100); {
	case n < 50:
		e.send(ctx, 1+w.rng.IntN(4))
	case n < 65:
		w.pair(ctx)
	case n < 70:
		agent := w.agent.agent
		key := w.phones[w.rng.IntN(len(w.phones))].key()
		forget := w.rng.IntN(2) == 0
		w.spawn(ctx, func(ctx context.Context) {
			_ = agent.Revoke(ctx, key)
			if forget {
				_ = agent.Forget(key)
			}
		})
	case n < 74:
		agent := w.agent.agent
		w.spawn(ctx, func(ctx context.Context) { _, _ = agent.Presence(ctx) })
		w.spawn(ctx, func(ctx context.Context) { _ = agent.StopPairing(ctx) })
	case n < 80:
		e.old = append(e.old, e.snapshot())
	case n < 86:
		w.count("crashes")
		e.restartFrom(e.snapshot())
	case n < 90:
		if len(e.old) > 0 {
			w.count("restores")
			e.restartFrom(e.old[w.rng.IntN(len(e.old))])
		}
	case n < 92:
		if len(w.copies) == 0 {
			w.count("copies")
			c := w.newEndpoint(e.name)
			s := e.snapshot()
			c.store = skald.NewMemoryStore(s.state)
			c.accepted = s.accepted
			c.last = s.last
			c.begin()
			w.copies = append(w.copies, c)
		}
	case n < 94:
		time.Sleep(time.Duration(w.rng.IntN(120)) * time.Second)
	case n < 96:
		// All endpoints are off for up to ten days.
		w.tasks.Wait()
		for _, e := range ends {
			e.stop()
		}
		time.Sleep(time.Duration(w.rng.IntN(10*24)) * time.Hour)
		for _, e := range ends {
			e.restartFrom(e.snapshot())
		}
	default:
		// Restart the endpoints that have given up.
		for _, e := range ends {
			select {
			case <-e.ended:
				e.restartFrom(e.snapshot())
			default:
			}
		}
	}
}

// pair shows a code to a phone, which scans it.
func (w *world) pair(ctx context.Context) {
	phone := w.phones[w.windows%len(w.phones)]
	agent := w.agent.agent
	w.windows++
	phone.stop()
	client := phone.phone
	begun := make(chan struct{})
	phone.start(func(ctx context.Context) error {
		select {
		case <-begun:
			return client.Run(ctx)
		case <-ctx.Done():
			return nil
		}
	})
	w.spawn(ctx, func(ctx context.Context) {
		defer close(begun)
		window, err := agent.StartPairing(ctx, 0)
		if err != nil {
			return
		}
		w.relay.Learn(window.QR)
		if err := client.Pair(ctx, window.QR); err == nil {
			w.count("paired")
		}
	})
}

func TestMain(m *testing.M) {
	debug.SetGCPercent(400) // the garbage of a run is small and short-lived
	os.Exit(m.Run())
}

// The endpoints keep their guarantees against a malicious relay. SEED=n replays one run; START and
// SEEDS select many.
func TestEndsAndAHostileRelay(t *testing.T) {
	shortform.Skip(t)
	first := seeds.First(t)
	n := seeds.Env("SEEDS", 150)
	if seed := seeds.Env("SEED", 0); seed != 0 {
		first = seed
		n = 1
	}
	if testing.Short() {
		n = min(n, 40)
	}
	counts := map[string]int{}
	for seed := first; seed < first+n; seed++ {
		var w *world
		synctest.Test(t, func(t *testing.T) {
			w = newWorld(seed)
			w.run(context.Background())
		})
		for what, n := range w.counts {
			counts[what] += n
		}
		if len(w.broken) > 0 {
			t.Fatalf("seed %d: %q\nReplay it with: make hostile SEED=%d", seed, w.broken[:min(len(w.broken), 10)], seed)
		}
	}
	for _, what := range slices.Sorted(maps.Keys(counts)) {
		t.Logf("%8d %s", counts[what], what)
	}
	if os.Getenv("SEED") != "" {
		return
	}
	// The runs prove nothing unless each of these events has occurred.
	for _, what := range []string{
		"taken", "paired", "approved", "other digits", "crashes", "restores", "copies", "unexpected clients",
		"dropped: replay", "dropped: open", "replay", "splice", "forge under a name", "swap the exchange key",
		"hold back", "redirect", "rename", "repeat", "http redirect", "flood", "fake answer", "many challenges",
	} {
		if counts[what] == 0 {
			t.Errorf("the event %q never occurred in %d runs, want at least once", what, n)
		}
	}
}
