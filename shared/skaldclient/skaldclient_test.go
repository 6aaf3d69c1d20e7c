package skaldclient_test

import (
	"context"
	"errors"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"blindpost/shared/client/skald"
	"blindpost/shared/proof/rig"
	"blindpost/shared/skaldclient"
	"blindpost/shared/standalone"
)

func must[T any](v T, err error) T {
	check(err)
	return v
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

// world is a relay in this process.
type world struct {
	t     *testing.T
	ctx   context.Context
	relay *rig.Relay
}

func newWorld(t *testing.T) world { return newWorldWith(t, standalone.DefaultLimits()) }

func newWorldWith(t *testing.T, limits standalone.Limits) world {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	return world{t, ctx, rig.InProcess(t, standalone.Config{Limits: limits})}
}

func (w world) config(store skaldclient.Store) (skaldclient.Config, chan skaldclient.Event) {
	events := make(chan skaldclient.Event, 1000)
	return skaldclient.Config{
		Store: store, OnEvent: skaldclient.ToChannel(events), Dial: skaldclient.DialOptions{TLSConfig: w.relay.TLS()},
		Backoff: skaldclient.Backoff{Min: 50 * time.Millisecond, Max: 5 * time.Second},
	}, events
}

type runner interface {
	Run(context.Context) error
	WaitConnected(context.Context) error
}

// run returns when r is connected.
func (w world) run(r runner) (stop func()) {
	ctx, cancel := context.WithCancel(w.ctx)
	done := make(chan error, 1)
	go func() { done <- r.Run(ctx) }()
	stop = sync.OnceFunc(func() { cancel(); <-done })
	w.t.Cleanup(stop)
	check(r.WaitConnected(ctx))
	return stop
}

func (w world) agent(store skaldclient.Store, p skaldclient.Policy) (*skaldclient.Agent, chan skaldclient.Event, func()) {
	cfg, events := w.config(store)
	a := must(skaldclient.NewAgent(skaldclient.AgentConfig{Config: cfg, URL: "wss://" + w.relay.Address, Policy: p}))
	return a, events, w.run(a)
}

func (w world) client(store skaldclient.Store) (*skaldclient.Client, chan skaldclient.Event) {
	cfg, events := w.config(store)
	return must(skaldclient.NewClient(skaldclient.ClientConfig{Config: cfg, Platform: skaldclient.PlatformIOS})), events
}

func (w world) pair(a *skaldclient.Agent, c *skaldclient.Client) {
	code := must(must(a.StartPairing(w.ctx, 0)).QR.Marshal())
	check(c.Pair(w.ctx, must(skaldclient.ParsePairingQR(code))))
}

func next[E skaldclient.Event](w world, events chan skaldclient.Event) E {
	w.t.Helper()
	for {
		select {
		case e := <-events:
			if e, ok := e.(E); ok {
				return e
			}
		case <-w.ctx.Done():
			w.t.Fatalf("timed out waiting for a %T event", *new(E))
		}
	}
}

func TestApproveAndExchangeAcrossARestart(t *testing.T) {
	w := newWorld(t)
	agent, agentEvents, _ := w.agent(&skaldclient.MemoryStore{}, nil)
	path := filepath.Join(t.TempDir(), "state.json")
	file := must(skaldclient.OpenFileStore(path))
	phone, _ := w.client(file)
	w.pair(agent, phone)
	key := next[skaldclient.PairingRequested](w, agentEvents).Peer.Key
	check(agent.Approve(w.ctx, key))
	stop := w.run(phone)

	// This API leaves the check of the date to the receiver.
	old := must(phone.NewPayload(skaldclient.KindInboxRequest, nil))
	old.TS = time.Now().Add(-2 * skaldclient.Freshness).UnixMilli()
	check(phone.Send(w.ctx, old, false))
	if m := next[skaldclient.Message](w, agentEvents); m.From != key || m.Payload.ID != old.ID || m.Payload.Fresh(time.Now()) {
		t.Errorf("the agent got %+v, want the phone's stale message", m)
	}
	stop()
	check(file.Close())

	file = must(skaldclient.OpenFileStore(path))
	defer file.Close()
	state := must(file.Load())
	want := skaldclient.Home{RelayURL: "wss://" + w.relay.Address + skaldclient.DefaultPath, Agent: agent.Identity().PublicKey(), Authorized: true}
	if state.Home == nil || *state.Home != want {
		t.Fatalf("Home is %+v, want %+v", state.Home, want)
	}
	if got := state.LogValue().String(); got != "client state with 1 peers" {
		t.Errorf("a log shows %q, want only the role and the number of peers", got)
	}
	check(file.Save(state))
	memory := skaldclient.NewMemoryStore(must(file.Load()))
	if got := must(memory.Load()).Home; *got != want || memory.Saves() != 1 {
		t.Errorf("Home is %+v after %d saves, want it unchanged after 1", got, memory.Saves())
	}
	update := must(agent.NewPayload(skaldclient.KindInboxUpdate, map[string]int{"badge": 1}))
	check(agent.Send(w.ctx, key, update, false))
	phone, phoneEvents := w.client(memory)
	w.run(phone)
	if m := next[skaldclient.Message](w, phoneEvents); m.Payload.ID != update.ID {
		t.Errorf("the phone got %+v, want the update", m)
	}
}

func TestPolicyDecides(t *testing.T) {
	for decision, want := range map[skaldclient.Decision]skaldclient.Status{
		skaldclient.Allow: skaldclient.StatusAuthorized,
		skaldclient.Deny:  skaldclient.StatusDenied,
		skaldclient.Ask:   skaldclient.StatusPending,
	} {
		t.Run(string(want), func(t *testing.T) {
			w := newWorld(t)
			asked := make(chan struct{}, 10)
			agent, _, stop := w.agent(&skaldclient.MemoryStore{}, func(context.Context, skaldclient.PairingRequest) skaldclient.Decision {
				asked <- struct{}{}
				return decision
			})
			phone, _ := w.client(&skaldclient.MemoryStore{})
			w.pair(agent, phone)
			<-asked
			stop() // Run waits until the decision is stored
			if peers := agent.Peers(); len(peers) != 1 || peers[0].Status != want {
				t.Errorf("Peers = %+v, want one with status %v", peers, want)
			}
		})
	}
}

// narrowStore keeps only the fields that PeerState had when this API was current.
type narrowStore struct{ skaldclient.MemoryStore }

func (s *narrowStore) Save(state skaldclient.State) error {
	var peers []skaldclient.PeerState
	for _, p := range state.Peers {
		peers = append(peers, skaldclient.PeerState{Peer: p.Peer, SendReserved: p.SendReserved, ReceiveSeen: p.ReceiveSeen})
	}
	state.Peers = peers
	return s.MemoryStore.Save(state)
}

func TestRevokedClientPairsAgainAndNothingIsReplayed(t *testing.T) {
	w := newWorld(t)
	store := &narrowStore{}
	agent, events, stopAgent := w.agent(store, skaldclient.AutoApprove)
	phone, _ := w.client(&skaldclient.MemoryStore{})
	w.pair(agent, phone)
	stopPhone := w.run(phone)
	id := agent.Identity()
	session := must(skaldclient.NewSession(phone.Identity(), skaldclient.RoleClient, id.PublicKey(), id.ExchangeKey()))
	sealed := must(session.Seal(7, must(must(phone.NewPayload(skaldclient.KindInboxRequest, nil)).Marshal())))
	check(phone.SendSealed(w.ctx, id.PublicKey(), sealed, false))
	next[skaldclient.Message](w, events)
	stopPhone()

	check(agent.Revoke(w.ctx, phone.Identity().PublicKey()))
	w.pair(agent, phone)
	w.run(phone)
	stopAgent()
	_, events, _ = w.agent(store, nil)
	check(phone.SendSealed(w.ctx, id.PublicKey(), sealed, false))
	for {
		switch e := next[skaldclient.Event](w, events).(type) {
		case skaldclient.Message:
			t.Fatalf("message %d was delivered twice", e.Counter)
		case skaldclient.Dropped:
			if !errors.Is(e.Err, skaldclient.ErrReplay) {
				t.Errorf("dropped with %v, want ErrReplay", e.Err)
			}
			return
		}
	}
}

func TestPipeInvitationIsDropped(t *testing.T) {
	w := newWorld(t)
	agent, events, _ := w.agent(&skaldclient.MemoryStore{}, skaldclient.AutoApprove)
	phone := must(skald.NewClient(skald.ClientConfig{Config: skald.Config{
		Store: &skald.MemoryStore{}, Dial: skald.DialOptions{TLSConfig: w.relay.TLS()},
		Backoff: skald.Backoff{Min: 50 * time.Millisecond, Max: 5 * time.Second},
	}}))
	w.pair(agent, phone)
	w.run(phone)
	ctx, cancel := context.WithCancel(w.ctx)
	var invite sync.WaitGroup
	defer invite.Wait()
	defer cancel()
	invite.Go(func() { _, _ = phone.OpenPipe(ctx, agent.Identity().PublicKey(), "test", nil) })
	if e := next[skaldclient.Dropped](w, events); !errors.Is(e.Err, skaldclient.ErrFraming) {
		t.Errorf("dropped with %v, want ErrFraming", e.Err)
	}
}

// A caller of this API sends again itself, so a refused message must be reported and not held.
func TestRateLimitIsAFault(t *testing.T) {
	limits := standalone.DefaultLimits()
	limits.Relay.MessagesPerMinute = 1
	w := newWorldWith(t, limits)
	agent, _, _ := w.agent(&skaldclient.MemoryStore{}, skaldclient.AutoApprove)
	phone, events := w.client(&skaldclient.MemoryStore{})
	w.pair(agent, phone)
	w.run(phone)
	for range 3 { // over the limit even if a new minute begins in between
		check(phone.Send(w.ctx, must(phone.NewPayload(skaldclient.KindInboxRequest, nil)), false))
	}
	if e := next[skaldclient.Fault](w, events); !skaldclient.IsCode(e.Err, skaldclient.CodeRateLimited) {
		t.Errorf("the fault is %v, want rate_limited", e.Err)
	}
}

func TestBadConfig(t *testing.T) {
	if a, err := skaldclient.NewAgent(skaldclient.AgentConfig{URL: "wss://relay.example"}); a != nil || err == nil {
		t.Errorf("NewAgent without a store = %v, %v, want an error", a, err)
	}
	if _, err := new(skaldclient.MemoryStore).Load(); !errors.Is(err, skaldclient.ErrNoState) {
		t.Errorf("Load of an empty store = %v, want ErrNoState", err)
	}
}
