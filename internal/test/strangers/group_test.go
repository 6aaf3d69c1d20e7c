//go:build linux && strangers

package strangers

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"blindpost/internal/test/chaos"
	"blindpost/shared/client/skald"
)

// group is a legitimate agent with two phones, which must keep working during the floods. It has its
// own IP address. onlinePhone stays connected and gets live messages, and roamingPhone keeps
// reconnecting and gets stored ones.
type group struct {
	relay        *chaos.Relay
	ledger       *chaos.Ledger
	id           uint32 // of the agent, in the ledger; those of the phones follow
	from         net.IP
	agent        *skald.Agent
	onlinePhone  *phone
	roamingPhone *phone

	mu         sync.Mutex
	retries    int             // attempts to connect that timed out
	live       chaos.Latencies // of the messages to onlinePhone
	reconnects chaos.Latencies
}

// phone is a real client.
type phone struct {
	*skald.Client
	id      uint32
	key     skald.PublicKey
	running sync.WaitGroup
	cancel  context.CancelFunc
}

// messageBody is the body of a message.
type messageBody struct {
	N  uint32 `json:"n"`
	At int64  `json:"at"` // when it was sent, in nanoseconds of this process
}

var processBegan = time.Now()

func (h *group) reportFault(format string, args ...any) {
	h.ledger.ReportFault("the group of agent %d: %s", h.id, fmt.Sprintf(format, args...))
}

// newGroups sets up groupCount groups, some at a time.
func newGroups(t *testing.T, r *chaos.Relay, ledger *chaos.Ledger) []*group {
	t.Helper()
	groups := make([]*group, groupCount)
	var all errgroup.Group
	all.SetLimit(8)
	for i := range groups {
		groups[i] = &group{relay: r, ledger: ledger, id: uint32(10 * i), from: net.IPv4(127, 1, byte(i/250), byte(1+i%250))}
		all.Go(func() error { return groups[i].begin(t) })
	}
	if err := all.Wait(); err != nil {
		t.Fatalf("failed to set up the groups: %v\n%s", err, r.LastLog())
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
	h.onlinePhone = &phone{id: h.id + 1}
	h.roamingPhone = &phone{id: h.id + 2}
	for name, p := range map[string]*phone{"the phone that stays": h.onlinePhone, "the phone that goes": h.roamingPhone} {
		if err := h.pair(soon, p, name, url); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	t.Cleanup(func() { h.onlinePhone.stop(); h.roamingPhone.stop() })
	return nil
}

func (h *group) pair(ctx context.Context, p *phone, name, url string) error {
	c, err := skald.NewClient(skald.ClientConfig{Config: h.config(h.eventHandler(name, p)), URL: url})
	if err != nil {
		return err
	}
	p.Client = c
	window, err := h.agent.StartPairing(ctx, time.Minute)
	if err != nil {
		return err
	}
	if err := c.Pair(ctx, window.QR); err != nil {
		return err
	}
	p.key = c.Identity().PublicKey()
	p.start()
	return c.WaitConnected(ctx)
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
	if m.Live {
		took := time.Since(processBegan) - time.Duration(l.At)
		h.mu.Lock()
		h.live = append(h.live, took)
		h.mu.Unlock()
	}
	// The library drops the relay's repetitions. So all of a phone's connections count as one, on which
	// the ledger allows none.
	h.ledger.Arrive(p.id, chaos.Message{From: h.id, To: p.id, N: l.N, Live: m.Live})
}

// next numbers a message. No flood excuses a loss, so it must arrive even if it is live.
func (h *group) next(to *phone, live bool) chaos.Message {
	l := h.ledger.Write(h.id, to.id, live)
	h.ledger.Expect(l)
	return l
}

func (h *group) send(ctx context.Context, to *phone, live bool) {
	l := h.next(to, live)
	p, err := h.agent.NewPayload(skald.KindNotification, messageBody{N: l.N, At: int64(time.Since(processBegan))})
	if err == nil {
		err = h.agent.Send(ctx, to.key, p, live)
	}
	if err != nil {
		h.reportFault("%v cannot be sent: %v", l, err)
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
			h.send(whole, h.onlinePhone, true)
		}
	})
	both.Go(func() {
		for range ticks(ctx, storedEvery) {
			h.send(whole, h.roamingPhone, false)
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

// measured returns what all groups have measured.
func measured(groups []*group) (live, reconnects chaos.Latencies, retries int) {
	for _, h := range groups {
		h.mu.Lock()
		live = append(live, h.live...)
		reconnects = append(reconnects, h.reconnects...)
		retries += h.retries
		h.mu.Unlock()
	}
	return live, reconnects, retries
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
