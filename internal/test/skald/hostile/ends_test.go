package hostile

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing/synctest"
	"time"

	"blindpost/shared/client/skald"
)

// endpoint simulates the process of an agent or a phone, with its state. A copy of that state runs
// as another endpoint with the same name.
type endpoint struct {
	w    *world
	name string

	store  *skald.MemoryStore
	agent  *skald.Agent  // nil for a phone
	phone  *skald.Client // nil for an agent
	cancel context.CancelFunc
	ended  chan struct{}

	// accepted holds the ids of the delivered payloads, and last the highest counter of each peer.
	// Both are rolled back with the state.
	accepted map[string]bool
	last     map[skald.PublicKey]uint64
	old      []snapshot
}

// snapshot is a copy of an endpoint's state, with the messages that it had accepted.
type snapshot struct {
	state    skald.State
	accepted map[string]bool
	last     map[skald.PublicKey]uint64
}

func (e *endpoint) snapshot() snapshot {
	s, err := e.store.Load()
	if err != nil {
		e.w.violate("%s has no state: %v", e.name, err)
	}
	e.w.mu.Lock()
	defer e.w.mu.Unlock()
	return snapshot{s, maps.Clone(e.accepted), maps.Clone(e.last)}
}

// seeded is a source of randomness for one process.
type seeded struct {
	mu  sync.Mutex
	rng *rand.ChaCha8
}

func (s *seeded) Read(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.rng.Read(p)
}

func (w *world) random() *seeded {
	var seed [32]byte
	for i := range seed {
		seed[i] = byte(w.rng.Uint32())
	}
	return &seeded{rng: rand.NewChaCha8(seed)}
}

func (w *world) newEndpoint(name string) *endpoint {
	return &endpoint{w: w, name: name, store: &skald.MemoryStore{}, accepted: map[string]bool{}, last: map[skald.PublicKey]uint64{}}
}

// begin starts a process. A phone runs once it is paired.
func (e *endpoint) begin() {
	w := e.w
	cfg := skald.Config{
		Store:   e.store,
		OnEvent: func(_ context.Context, ev skald.Event) { e.event(ev) },
		Dial:    skald.DialOptions{DialContext: w.dial},
		Rand:    w.random(),
		Backoff: skald.Backoff{Min: time.Second, Max: 5 * time.Second},
	}
	var err error
	var run func(context.Context) error
	if e.name == "agent" {
		e.agent, err = skald.NewAgent(skald.AgentConfig{Config: cfg, URL: "ws://localhost"})
		if err == nil {
			run = e.agent.Run
		}
	} else {
		e.phone, err = skald.NewClient(skald.ClientConfig{Config: cfg, DeviceToken: "a push token"})
		if err == nil {
			if _, paired := e.phone.Agent(); paired {
				run = e.phone.Run
			}
		}
	}
	if err != nil {
		w.violate("%s does not begin: %v", e.name, err)
		return
	}
	e.start(run)
}

func (e *endpoint) start(run func(context.Context) error) {
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	e.cancel = cancel
	e.ended = ended
	if run == nil {
		close(ended)
		return
	}
	go func() {
		defer close(ended)
		_ = run(ctx)
	}()
	synctest.Wait() // so that endpoints dial in the order in which they start
}

// stop ends the process.
func (e *endpoint) stop() {
	e.cancel()
	<-e.ended
}

// restartFrom restarts the process with the state of a snapshot.
func (e *endpoint) restartFrom(s snapshot) {
	e.stop()
	e.store = skald.NewMemoryStore(s.state)
	e.w.mu.Lock()
	e.accepted = maps.Clone(s.accepted)
	e.last = maps.Clone(s.last)
	e.w.mu.Unlock()
	e.begin()
}

func (e *endpoint) key() skald.PublicKey {
	if e.agent != nil {
		return e.agent.Identity().PublicKey()
	}
	return e.phone.Identity().PublicKey()
}

// event checks an event that the library delivers to the application.
func (e *endpoint) event(ev skald.Event) {
	w := e.w
	w.mu.Lock()
	defer w.mu.Unlock()
	switch ev := ev.(type) {
	case skald.Message:
		s, sent := w.sent[ev.Payload.ID]
		var body struct{ Text string }
		switch {
		case !sent:
			w.violateLocked("%s took a message that nobody has sent", e.name)
		case s.from != ev.From || s.to != e.key():
			w.violateLocked("%s took a message of another pair", e.name)
		case ev.Payload.Decode(&body) != nil || body.Text != s.text:
			w.violateLocked("%s took a message that was changed", e.name)
		case e.accepted[ev.Payload.ID]:
			w.violateLocked("%s took a message twice", e.name)
		case ev.Counter <= e.last[ev.From]:
			w.violateLocked("%s took counter %d after %d", e.name, ev.Counter, e.last[ev.From])
		}
		e.accepted[ev.Payload.ID] = true
		e.last[ev.From] = ev.Counter
		w.countLocked("taken")
	case skald.PairingRequested:
		w.requests = append(w.requests, ev.PairingRequest)
	case skald.Dropped:
		w.countLocked("dropped: " + reason(ev.Err))
	case skald.Fault:
		if errors.Is(ev.Err, skald.ErrUnexpectedClient) {
			w.countLocked("unexpected clients")
		}
	}
}

func reason(err error) string {
	for name, is := range map[string]error{"replay": skald.ErrReplay, "open": skald.ErrOpen, "stale": skald.ErrStale, "unknown": skald.ErrUnknownPeer} {
		if errors.Is(err, is) {
			return name
		}
	}
	return fmt.Sprint(err)
}

// send sends n messages in order. The agent picks a random phone for each.
func (e *endpoint) send(ctx context.Context, n int) {
	w := e.w
	type message struct {
		to   skald.PublicKey
		p    skald.Payload
		live bool
	}
	var all []message
	for range n {
		to := w.agent.key()
		if e.agent != nil {
			to = w.phones[w.rng.IntN(len(w.phones))].key()
		}
		text := fmt.Sprintf("%s %d", w.marker, w.rng.Uint64())
		p, err := skald.NewPayload(w.idRand, time.Now(), skald.KindNotification, map[string]string{"text": text})
		if err != nil {
			w.violate("no payload: %v", err)
			return
		}
		w.mu.Lock()
		w.sent[p.ID] = sentText{e.key(), to, text}
		w.mu.Unlock()
		all = append(all, message{to, p, w.rng.IntN(3) == 0})
	}
	agent := e.agent
	phone := e.phone
	w.spawn(ctx, func(ctx context.Context) {
		for _, m := range all {
			if agent != nil {
				_ = agent.Send(ctx, m.to, m.p, m.live)
			} else {
				_ = phone.Send(ctx, m.p, m.live)
			}
		}
	})
}

// check verifies that the agent keeps a bounded number of clients, and has authorised only genuine ones.
func (w *world) check() {
	for _, a := range w.all() {
		if a.agent == nil {
			continue
		}
		peers := a.agent.Peers()
		if most := w.windows + len(w.phones); len(peers) > most {
			w.violate("the agent keeps %d clients after %d windows", len(peers), w.windows)
		}
		for _, p := range peers {
			if p.Status != skald.StatusAuthorized {
				continue
			}
			i := slices.IndexFunc(w.phones, func(e *endpoint) bool { return e.key() == p.Key })
			if i < 0 || w.phones[i].phone.Identity().ExchangeKey() != p.Exchange {
				w.violate("a client of the relay is authorised")
			}
		}
	}
}
