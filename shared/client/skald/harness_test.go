package skald

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"blindpost/shared/dialect/skald/skaldpb"
)

func TestMain(m *testing.M) {
	if path := os.Getenv(counting); path != "" {
		countForever(path)
	}
	goleak.VerifyTestMain(m)
}

// waitLimit is how long a test waits for an expected event. In a synctest bubble it is fake time.
const waitLimit = 5 * time.Minute

// recorder collects the events of one Agent or Client, and starts and stops its Run.
type recorder struct {
	t       *testing.T
	events  chan Event
	cancel  context.CancelFunc
	stopped chan error
	once    sync.Once
	err     error
}

func newRecorder(t *testing.T) *recorder {
	return &recorder{t: t, events: make(chan Event, 100_000), stopped: make(chan error, 1)}
}

func (r *recorder) start(run func(context.Context) error) {
	ctx, cancel := context.WithCancel(context.Background())
	r.cancel = cancel
	go func() { r.stopped <- run(ctx) }()
	r.t.Cleanup(func() { r.stop() })
}

// stop tells Run to stop and returns what it returned.
func (r *recorder) stop() error {
	r.cancel()
	return r.result()
}

// result waits for Run to return by itself.
func (r *recorder) result() error {
	r.once.Do(func() {
		select {
		case r.err = <-r.stopped:
		case <-time.After(24 * time.Hour):
			r.t.Error("Run does not return")
		}
	})
	return r.err
}

// next returns the next event of a type, skipping others.
func next[E Event](t *testing.T, r *recorder) E {
	t.Helper()
	deadline := time.After(waitLimit)
	for {
		select {
		case e := <-r.events:
			if want, ok := e.(E); ok {
				return want
			}
		case <-deadline:
			var e E
			t.Fatalf("timed out waiting for a %T event", e)
			return e
		}
	}
}

// rest waits until all goroutines are idle, and then drains and returns the unread events.
func (r *recorder) rest() []Event {
	synctest.Wait()
	var all []Event
	for {
		select {
		case e := <-r.events:
			all = append(all, e)
		default:
			return all
		}
	}
}

func ofType[E Event](all []Event) []E {
	var some []E
	for _, e := range all {
		if e, ok := e.(E); ok {
			some = append(some, e)
		}
	}
	return some
}

// zeroJitter is a random source that gives Backoff no jitter. Only reads of 8 bytes return zeros,
// so keys and ids still differ.
type zeroJitter struct{ n uint64 }

func (z *zeroJitter) Read(p []byte) (int, error) {
	z.n++
	for i := range p {
		p[i] = 0
		if len(p) != 8 {
			p[i] = byte(z.n*31 + uint64(i)*7)
		}
	}
	return len(p), nil
}

// testAgent is an Agent that runs.
type testAgent struct {
	*Agent
	*recorder
}

func (r *fakeRelay) agent(t *testing.T, change func(*AgentConfig)) testAgent {
	t.Helper()
	rec := newRecorder(t)
	cfg := AgentConfig{
		Store: &MemoryStore{}, OnEvent: ToChannel(rec.events), Dial: r.dial, Rand: &zeroJitter{n: 1},
		URL: r.url,
	}
	if change != nil {
		change(&cfg)
	}
	a, err := NewAgent(cfg)
	if err != nil {
		t.Fatal(err)
	}
	rec.start(a.Run)
	return testAgent{a, rec}
}

// testClient is a Client that may run.
type testClient struct {
	*Client
	*recorder
}

func (r *fakeRelay) client(t *testing.T, change func(*ClientConfig)) testClient {
	t.Helper()
	rec := newRecorder(t)
	cfg := ClientConfig{
		Store: &MemoryStore{}, OnEvent: ToChannel(rec.events), Dial: r.dial, Rand: &zeroJitter{n: 77},
	}
	if change != nil {
		change(&cfg)
	}
	c, err := NewClient(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return testClient{c, rec}
}

// pair returns an agent and a client of it, both connected.
func (r *fakeRelay) pair(t *testing.T, change func(*AgentConfig), changeClient func(*ClientConfig)) (testAgent, testClient) {
	t.Helper()
	a := r.agent(t, func(c *AgentConfig) {
		c.Policy = TrustRelay
		if change != nil {
			change(c)
		}
	})
	next[Connected](t, a.recorder)
	return a, r.join(t, a, changeClient)
}

// join pairs one more client with an agent that approves by itself.
func (r *fakeRelay) join(t *testing.T, a testAgent, change func(*ClientConfig)) testClient {
	t.Helper()
	c := r.client(t, change)
	window, err := a.StartPairing(t.Context(), 0)
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Pair(t.Context(), window.QR); err != nil {
		t.Fatal(err)
	}
	c.start(c.Run)
	next[Connected](t, c.recorder)
	return c
}

// note makes a payload that carries a text.
func note(t *testing.T, text string) Payload {
	t.Helper()
	b, err := json.Marshal(map[string]string{"text": text})
	if err != nil {
		t.Fatal(err)
	}
	return Payload{Kind: KindNotification, Body: b}
}

func textOf(p Payload) string {
	var b struct{ Text string }
	if err := p.Decode(&b); err != nil {
		return fmt.Sprint(err)
	}
	return b.Text
}

func wantNotConnected(t *testing.T, err error) {
	t.Helper()
	if !errors.Is(err, ErrNotConnected) {
		t.Errorf("got %v, want ErrNotConnected", err)
	}
}

// report has the relay tell an agent of a client that has paired.
func (r *fakeRelay) report(to testAgent, key PublicKey, exchange ExchangeKey) {
	r.peer(to.Identity().PublicKey()).out <- &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_ClientPaired{
		ClientPaired: &skaldpb.ClientPaired{ClientEd25519Pub: key[:], ClientX25519Pub: exchange[:]}}}
}
