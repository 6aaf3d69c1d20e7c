//go:build linux && strangers

package strangers

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"blindpost/internal/test/chaos"
	"blindpost/shared/client/skald"
)

// group is a legitimate agent with two phones, which must keep working during the floods. It has its
// own IP address. onlinePhone stays connected and gets live messages, and roamingPhone keeps
// reconnecting and gets stored ones.
type group struct {
	relay        *chaos.Relay
	from         net.IP
	agent        *skald.Agent
	onlinePhone  *phone
	roamingPhone *phone

	mu         sync.Mutex
	storedSent int // stored messages sent to roamingPhone
	liveSent   int // live messages sent to onlinePhone
	retries    int // attempts to connect that timed out
	ended      bool
	faults     []string
	reconnects latencies
}

// phone is a real client.
type phone struct {
	*skald.Client
	key     skald.PublicKey
	next    int // the number that comes next
	took    latencies
	running sync.WaitGroup
	cancel  context.CancelFunc
}

// messageBody is the body of a message.
type messageBody struct {
	N  int   `json:"n"`
	At int64 `json:"at"` // when it was sent, in nanoseconds of this process
}

var processBegan = time.Now()

func (h *group) reportFault(format string, args ...any) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.ended {
		h.faults = append(h.faults, fmt.Sprintf(format, args...))
	}
}

// newGroups sets up n groups, some at a time.
func newGroups(t *testing.T, r *chaos.Relay, n int) []*group {
	t.Helper()
	groups := make([]*group, n)
	slots := make(chan struct{}, 8)
	var wg sync.WaitGroup
	for i := range groups {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			h := &group{relay: r, from: net.IPv4(127, 1, byte(i/250), byte(1+i%250))}
			groups[i] = h
			if err := h.begin(t); err != nil {
				t.Errorf("group %d: %v", i, err)
			}
		})
	}
	wg.Wait()
	if t.Failed() {
		t.Fatalf("failed to set up the groups\n%s", r.LastLog())
	}
	return groups
}

func (h *group) config(on func(context.Context, skald.Event)) skald.Config {
	return skald.Config{
		Store: new(skald.MemoryStore), OnEvent: on,
		Dial: skald.DialOptions{
			TLSConfig:   h.relay.TLS.Clone(),
			DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return dial(ctx, h.relay, h.from) },
		},
	}
}

func (h *group) begin(t *testing.T) error {
	url := "wss://" + h.relay.Address
	var err error
	h.agent, err = skald.NewAgent(skald.AgentConfig{Config: h.config(h.eventHandler("the agent", nil)), URL: url, Policy: skald.TrustRelay})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	ran := make(chan struct{})
	go func() { defer close(ran); _ = h.agent.Run(ctx) }()
	t.Cleanup(func() { cancel(); <-ran })
	soon, over := context.WithTimeout(ctx, stepTimeout)
	defer over()
	if err := h.agent.WaitConnected(soon); err != nil {
		return err
	}
	for name, p := range map[string]**phone{"the phone that stays": &h.onlinePhone, "the phone that goes": &h.roamingPhone} {
		if *p, err = h.pair(soon, name, url); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	t.Cleanup(func() { h.onlinePhone.stop(); h.roamingPhone.stop() })
	return nil
}

func (h *group) pair(ctx context.Context, name, url string) (*phone, error) {
	p := &phone{}
	c, err := skald.NewClient(skald.ClientConfig{Config: h.config(h.eventHandler(name, p)), URL: url})
	if err != nil {
		return nil, err
	}
	p.Client = c
	window, err := h.agent.StartPairing(ctx, time.Minute)
	if err != nil {
		return nil, err
	}
	if err := c.Pair(ctx, window.QR); err != nil {
		return nil, err
	}
	p.key = c.Identity().PublicKey()
	p.start()
	return p, c.WaitConnected(ctx)
}

func (p *phone) start() {
	ctx, cancel := context.WithCancel(context.Background())
	p.cancel = cancel
	p.running.Go(func() { _ = p.Run(ctx) })
}

func (p *phone) stop() {
	p.cancel()
	p.running.Wait()
}

// refused reports whether the relay has answered an attempt to connect with a refusal.
func refused(err error) bool {
	var relay *skald.RelayError
	return errors.As(err, &relay) || strings.Contains(err.Error(), "HTTP status")
}

// eventHandler returns a handler that checks the events of one member, and records faults.
func (h *group) eventHandler(who string, p *phone) func(context.Context, skald.Event) {
	paired := false
	return func(_ context.Context, e skald.Event) {
		switch e := e.(type) {
		case skald.Connected:
			paired = true
		case skald.Disconnected:
			switch {
			case e.Err == nil || !paired: // a phone retries until the agent has authorized it
			case e.WasConnected || e.Final || refused(e.Err):
				h.reportFault("%s is cut off: %v", who, e.Err)
			default: // a busy machine may be too late for a handshake; the client tries again
				h.mu.Lock()
				h.retries++
				h.mu.Unlock()
			}
		case skald.Fault:
			h.reportFault("%s is refused: %v", who, e.Err)
		case skald.Dropped:
			if errors.Is(e.Err, skald.ErrReplay) && p == h.roamingPhone {
				return // the phone disconnected before it had acknowledged the message
			}
			h.reportFault("%s cannot take a message: %v", who, e.Err)
		case skald.PeerOffline:
			h.reportFault("%s hears that a phone is offline that is not", who)
		case skald.Message:
			h.checkMessage(who, p, e)
		}
	}
}

func (h *group) checkMessage(who string, p *phone, m skald.Message) {
	var l messageBody
	if err := json.Unmarshal(m.Payload.Body, &l); err != nil || p == nil {
		h.reportFault("%s gets something else: %v", who, err)
		return
	}
	now := time.Since(processBegan)
	h.mu.Lock()
	want := p.next
	p.next = l.N + 1
	if m.Live {
		p.took = append(p.took, now-time.Duration(l.At))
	}
	h.mu.Unlock()
	if l.N != want {
		h.reportFault("%s gets message %d instead of %d", who, l.N, want)
	}
}

func (h *group) send(ctx context.Context, to *phone, n int, live bool) {
	p, err := h.agent.NewPayload(skald.KindNotification, messageBody{N: n, At: int64(time.Since(processBegan))})
	if err == nil {
		err = h.agent.Send(ctx, to.key, p, live)
	}
	if err != nil {
		h.reportFault("message %d cannot be sent: %v", n, err)
	}
}

const (
	liveEvery   = 2 * time.Second
	storedEvery = 6 * time.Second
	awayFor     = 12 * time.Second
)

// run sends the group's messages, and reconnects its roaming phone, until ctx ends.
func (h *group) run(ctx context.Context) {
	whole := context.WithoutCancel(ctx)
	var both sync.WaitGroup
	both.Go(func() {
		for range ticks(ctx, liveEvery) {
			h.mu.Lock()
			n := h.liveSent
			h.liveSent++
			h.mu.Unlock()
			h.send(whole, h.onlinePhone, n, true)
		}
	})
	both.Go(func() {
		for range ticks(ctx, storedEvery) {
			h.mu.Lock()
			n := h.storedSent
			h.storedSent++
			h.mu.Unlock()
			h.send(whole, h.roamingPhone, n, false)
		}
	})
	for range ticks(ctx, awayFor) {
		h.roamingPhone.stop()
		time.Sleep(awayFor / 3)
		began := time.Now()
		h.roamingPhone.start()
		soon, over := context.WithTimeout(whole, stepTimeout)
		if err := h.roamingPhone.WaitConnected(soon); err != nil {
			h.reportFault("a phone does not come back: %v", err)
		}
		over()
		h.mu.Lock()
		h.reconnects = append(h.reconnects, time.Since(began))
		h.mu.Unlock()
	}
	both.Wait()
}

// wantAllArrived waits until nothing is missing, and fails the test for all that went wrong.
func wantAllArrived(t *testing.T, groups []*group) (live, login latencies) {
	t.Helper()
	deadline := time.Now().Add(stepTimeout)
	for i, h := range groups {
		for {
			h.mu.Lock()
			stored := h.storedSent - h.roamingPhone.next
			lived := h.liveSent - h.onlinePhone.next
			h.mu.Unlock()
			if stored == 0 && lived == 0 {
				break
			}
			if time.Now().After(deadline) {
				h.reportFault("%d stored and %d live messages are lost", stored, lived)
				break
			}
			time.Sleep(50 * time.Millisecond)
		}
		h.mu.Lock()
		h.ended = true
		for n, fault := range h.faults {
			if n < 5 {
				t.Errorf("group %d: %s", i, fault)
			}
		}
		live = append(live, h.onlinePhone.took...)
		login = append(login, h.reconnects...)
		h.mu.Unlock()
	}
	return live, login
}

// ticks yields once in a while until ctx ends. The first one comes at a random moment.
func ticks(ctx context.Context, every time.Duration) <-chan struct{} {
	c := make(chan struct{})
	go func() {
		defer close(c)
		for pause(ctx, jitter(every)) {
			select {
			case c <- struct{}{}:
			case <-ctx.Done():
				return
			}
		}
	}()
	return c
}

// latencies prints as percentiles.
type latencies []time.Duration

func (l latencies) String() string {
	if len(l) == 0 {
		return "none"
	}
	sorted := slices.Sorted(slices.Values(l))
	at := func(q float64) time.Duration {
		return sorted[int(q*float64(len(sorted)-1))].Round(100 * time.Microsecond)
	}
	return fmt.Sprintf("p50 %v, p99 %v, most %v", at(0.5), at(0.99), at(1))
}
