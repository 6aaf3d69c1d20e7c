//go:build aws

package singlefault

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"blindpost/shared/client/skald"
)

// received lists what a peer has received.
type received struct {
	mu    sync.Mutex
	texts []string
	times []time.Time
}

func (r *received) add(text string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.texts = append(r.texts, text)
	r.times = append(r.times, time.Now())
}

func (r *received) arrivals() []time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.times)
}

func (r *received) all() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.texts)
}

func (r *received) has(text string) bool { return slices.Contains(r.all(), text) }

// wantExactly waits for texts, and checks at the end that they came once each and in order, and that nothing else came.
func (c *cloud) wantExactly(r *received, texts ...string) {
	c.Helper()
	for _, text := range texts {
		c.await("the arrival of "+text, func() bool { return r.has(text) })
	}
	c.finally(func() {
		if got := r.all(); !slices.Equal(got, texts) {
			c.Errorf("a peer received %q, want %q", got, texts)
		}
	})
}

const phoneToken = private + "-push-token"

// household is a Skald agent with one phone. The kind of a payload serves as its text.
type household struct {
	*cloud
	config              skald.AgentConfig
	computer            *skald.Agent
	stopComputer        func()
	phone               *skald.Client
	token               string
	atComputer, atPhone received
}

// peerConfig seeds the peer's keys, because the time of a namespace's sweep depends on them.
func (c *cloud) peerConfig(seed byte, r *received) skald.Config {
	return skald.Config{
		Store: &skald.MemoryStore{}, Dial: skald.DialOptions{HTTPClient: c.api.Client()},
		DisableAcks: c.plain, Rand: rand.NewChaCha8([32]byte{seed}),
		OnEvent: func(_ context.Context, e skald.Event) {
			if m, ok := e.(skald.Message); ok {
				r.add(string(m.Payload.Kind))
			}
		},
	}
}

func (c *cloud) newPhone(seed byte, r *received) *skald.Client {
	return c.newPhoneWithToken(seed, r, phoneToken)
}

func (c *cloud) newPhoneWithToken(seed byte, r *received, token string) *skald.Client {
	phone, err := skald.NewClient(skald.ClientConfig{Config: c.peerConfig(seed, r), DeviceToken: token, Platform: skald.PlatformIOS})
	c.must(err)
	return phone
}

func (c *cloud) skaldURL() string {
	if c.isBehindFront() {
		return c.api.URL() + "/v1/ws"
	}
	return c.api.URL()
}

func (c *cloud) newHousehold() *household { return c.newHouseholdOf(1, phoneToken) }

// newHouseholdOf uses seed for the computer, and seed+1 for the phone with this push token.
func (c *cloud) newHouseholdOf(seed byte, token string) *household {
	h := &household{cloud: c, token: token}
	h.config = skald.AgentConfig{Config: c.peerConfig(seed, &h.atComputer), URL: c.skaldURL(), Policy: skald.TrustRelay}
	var err error
	h.computer, err = skald.NewAgent(h.config)
	c.must(err)
	h.phone = c.newPhoneWithToken(seed+1, &h.atPhone, token)
	h.stopComputer = c.connect(h.computer.Run)
	return h
}

// pairedHousehold returns a household whose phone sleeps, and whose handshake timers have run.
func (c *cloud) pairedHousehold() *household {
	h := c.newHousehold()
	h.pair()
	return h
}

func (h *household) pair() {
	h.must(h.phone.Pair(h.ctx, h.openWindow()))
	h.awaitAuthorized()
	h.settle()
}

// settle lets the jobs of the setup run, so that they do not count as part of the scenario.
func (c *cloud) settle() { time.Sleep(time.Minute + time.Second) }

// connect runs a Skald peer, which no single fault may end.
func (c *cloud) connect(run func(context.Context) error) (stop func()) {
	return c.start(func(ctx context.Context) {
		if err := run(ctx); err != nil {
			c.Errorf("Run = %v, want it to go on until it is stopped", err)
		}
	})
}

func (h *household) openWindow() skald.PairingQR {
	var window skald.Pairing
	h.retry(func() (err error) {
		h.must(h.computer.WaitConnected(h.ctx))
		window, err = h.computer.StartPairing(h.ctx, 10*time.Minute)
		return err
	})
	return window.QR
}

func (h *household) awaitAuthorized() {
	h.await("the computer to accept the phone", func() bool {
		return slices.ContainsFunc(h.computer.Peers(), func(p skald.Peer) bool { return p.Status == skald.StatusAuthorized })
	})
}

func (h *household) payload(text string) skald.Payload {
	p, err := h.computer.NewPayload(skald.Kind(text), struct{}{})
	h.must(err)
	return p
}

// tellPhone sends stored messages at once, and returns when the relay has accepted them, if it says so at all.
func (h *household) tellPhone(texts ...string) {
	h.Helper()
	h.must(h.computer.WaitConnected(h.ctx))
	var receipts []*skald.Receipt
	for _, text := range texts {
		r, err := h.computer.Submit(h.ctx, h.phone.Identity().PublicKey(), h.payload(text))
		h.must(err)
		receipts = append(receipts, r)
	}
	if h.plain {
		return
	}
	for _, r := range receipts {
		h.must(r.Wait(h.ctx))
	}
}

func (h *household) tellComputer(text string) {
	h.Helper()
	h.must(h.phone.WaitConnected(h.ctx))
	r, err := h.phone.Submit(h.ctx, h.payload(text))
	h.must(err)
	err = r.Wait(h.ctx)
	if !h.plain || !errors.Is(err, skald.ErrUnconfirmed) {
		h.must(err)
	}
}

// pushedMessages counts the different pushes. A fault may repeat one.
func (h *household) pushedMessages() int {
	payloads := map[string]bool{}
	for _, p := range h.stack.SNS.Pushes() {
		payloads[string(p.Payload)] = true
	}
	return len(payloads)
}
