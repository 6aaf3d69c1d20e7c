package costrun

import (
	"context"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"blindpost/internal/app/inbox"
	"blindpost/internal/app/inbox/inboxtest"
	"blindpost/internal/test/emulator/apigwtest"
	"blindpost/internal/test/emulator/inprocess"
	"blindpost/internal/test/skald/rawpeer"
	"blindpost/internal/test/util/memnet"
	"blindpost/internal/test/util/shortform"
	"blindpost/internal/util/trylisten"
	sk "blindpost/shared/client/skald"
	"blindpost/shared/table"
)

// No client that keeps the documented limits may ever be shut out, however many of its frames are refused. Nor may the
// published agent, which sends its whole queue after an absence, or our inbox beyond its quota.

// fullBucket is how many refusals shut a peer out if they come fast enough.
const fullBucket = 300

// rawAgent replaces a household's agent, and counts the relay's refusals.
type rawAgent struct {
	*sk.Conn
	refused atomic.Int64
}

func (s *scene) connectRaw(h *household) *rawAgent {
	s.t.Helper()
	h.end()
	conn, err := s.dialRaw(h, sk.AgentAuth(h.agent.Identity()))
	s.must(err)
	a := &rawAgent{Conn: conn}
	s.tasks.Go(func() {
		for s.ctx.Err() == nil {
			f, err := conn.Receive(s.ctx)
			if err != nil && conn.Err() != nil {
				return
			}
			if f.GetError().GetCode() == sk.CodeRateLimited {
				a.refused.Add(1)
			}
		}
	})
	return a
}

// wantWelcome checks that the agent was refused often enough to fill a bucket, and is still connected.
func (s *scene) wantWelcome(a *rawAgent) {
	s.t.Helper()
	if err := a.Err(); err != nil {
		s.t.Errorf("the connection has ended with %v, want it open", err)
	}
	if got := a.refused.Load(); got <= fullBucket {
		s.t.Errorf("%d frames were refused, want more than %d", got, fullBucket)
	}
	s.wantNoOffender()
}

func (s *scene) wantNoOffender() {
	s.t.Helper()
	if offenders := s.offenders(); len(offenders) > 0 {
		s.t.Fatalf("the offenders are %v, want none", offenders)
	}
}

func TestAFlushAfterEachAbsenceShutsNobodyOut(t *testing.T) {
	shortform.Skip(t)
	// The published agent can reach the functions only through the binary front, which takes a minute to read such a queue.
	for name, front := range map[string]bool{"binary front": true, "API Gateway": false} {
		t.Run(name, func(t *testing.T) {
			play(t, variant{stack: func(o *inprocess.Options) { o.BinaryFront = front }}, func(s *scene) {
				h := s.heedlessHousehold()
				if front {
					h.config.URL = "ws://localhost"
					h.config.Dial = s.startFront()
				}
				for _, absence := range []time.Duration{time.Hour, time.Minute, time.Second, time.Second, 8 * time.Hour} {
					h.end()
					time.Sleep(absence)
					agent := s.connectRaw(h)
					const queue = 2000
					for range queue {
						s.must(agent.Send(s.ctx, plainMessage(h, false)))
						time.Sleep(2 * time.Millisecond) // its uplink
					}
					time.Sleep(3 * time.Minute)
					s.wantWelcome(agent)
					agent.Close()
				}
			})
		})
	}
}

func (s *scene) startFront() sk.DialOptions {
	listener := memnet.Listen()
	stop, err := s.stack.StartFront(&trylisten.Listener{Listener: listener}, nil)
	s.must(err)
	s.t.Cleanup(stop)
	return sk.DialOptions{HTTPClient: &http.Client{Transport: &http.Transport{DialContext: listener.Dial}}}
}

// trouble is an API Gateway that reorders frames, in front of a queue that can stall, with clocks that can jump.
type trouble struct {
	gatewayAhead, functionsAhead atomic.Int64

	mu      sync.Mutex
	stalled bool
	waiting []func()
}

func (tr *trouble) variant() variant {
	clock := func(ahead *atomic.Int64) func() time.Time {
		return func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
	}
	return variant{
		stack: func(o *inprocess.Options) { o.Now = clock(&tr.functionsAhead) },
		routes: func(routes *apigwtest.Config) {
			routes.Now = clock(&tr.gatewayAhead)
			send := routes.Integration
			routes.Integration = func(ctx context.Context, form url.Values) error {
				if tr.hold(func() { _ = send(context.WithoutCancel(ctx), form) }) {
					return nil
				}
				return send(ctx, form)
			}
		},
	}
}

func (tr *trouble) hold(send func()) bool {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	if tr.stalled {
		tr.waiting = append(tr.waiting, send)
	}
	return tr.stalled
}

// stall keeps all frames from the functions until during returns.
func (tr *trouble) stall(during func()) {
	tr.mu.Lock()
	tr.stalled = true
	tr.mu.Unlock()
	during()
	tr.mu.Lock()
	tr.stalled = false
	waiting := tr.waiting
	tr.waiting = nil
	tr.mu.Unlock()
	for _, send := range waiting {
		send()
	}
}

func TestAPeerAtItsLimitsIsNeverShutOut(t *testing.T) {
	shortform.Skip(t)
	outage := func(tr *trouble) { tr.stall(func() { time.Sleep(30 * time.Minute) }) }
	jumps := func(ahead *atomic.Int64) {
		for _, jump := range []time.Duration{-5 * time.Second, -time.Minute, time.Minute, -time.Hour, 30 * time.Minute, 30 * time.Minute} {
			time.Sleep(3 * time.Minute)
			ahead.Add(int64(jump))
		}
	}
	for _, c := range []struct {
		name string
		// burst is how many frames of each kind leave together.
		burst   int
		disturb func(*trouble)
	}{
		{"an outage", 1, outage},
		{"an outage between bursts", 60, outage},
		{"many short outages", 1, func(tr *trouble) {
			for range 12 {
				tr.stall(func() { time.Sleep(3 * time.Minute) })
				time.Sleep(20 * time.Second)
			}
		}},
		{"API Gateway's clock jumps in an outage", 1, func(tr *trouble) { tr.stall(func() { jumps(&tr.gatewayAhead) }) }},
		{"the functions' clock jumps around outages", 1, func(tr *trouble) {
			var jumping sync.WaitGroup
			defer jumping.Wait()
			jumping.Go(func() { jumps(&tr.functionsAhead) })
			for range 2 {
				tr.stall(func() { time.Sleep(9*time.Minute - 5*time.Second) })
			}
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			tr := &trouble{}
			play(t, tr.variant(), func(s *scene) {
				h := s.heedlessHousehold()
				agent := s.connectRaw(h)
				s.api.SetDispatch(apigwtest.Dispatch{Jitter: 2 * time.Second, Refuse: -1})
				s.every(time.Duration(c.burst)*time.Second, func() {
					for range c.burst {
						_ = agent.Send(s.ctx, plainMessage(h, true)) // wantWelcome notices an end
						_ = agent.Send(s.ctx, rawpeer.PairingStart(make([]byte, sk.KeySize), 0))
					}
				})
				time.Sleep(10 * time.Minute)
				c.disturb(tr)
				time.Sleep(10 * time.Minute)
				s.wantWelcome(agent)
				if s.api.Faults().Reordered == 0 {
					s.t.Error("no frame was reordered, want some")
				}
			})
		})
	}
}

// The library sends again what an outage has left without a result, and then all that it has held.
func TestTheGoLibraryIsNotShutOutAfterAnOutage(t *testing.T) {
	shortform.Skip(t)
	var isDown atomic.Bool
	failing := variant{stack: func(o *inprocess.Options) {
		call := o.OnCall
		o.OnCall = func(ctx context.Context, c inprocess.Call, do func() error) error {
			if isDown.Load() && c.Service == inprocess.ServiceTable {
				return table.ErrBusy
			}
			return call(ctx, c, do)
		}
	}, noSchedule: true}
	play(t, failing, func(s *scene) {
		h := s.heedlessHousehold()
		s.stays("Run", func() error { return h.phones[0].Run(s.ctx) })
		const messages = 1200
		for i := range messages {
			isDown.Store(i%600 >= 30 && i%600 < 180)
			payload, err := h.agent.NewPayload(sk.KindInboxUpdate, filled(liveBytes))
			s.must(err)
			_, err = h.agent.Submit(s.ctx, h.phones[0].Identity().PublicKey(), payload)
			s.must(err)
			time.Sleep(2 * time.Second)
		}
		time.Sleep(15 * time.Minute)
		s.wantNoOffender()
		if got := h.stored.Load(); got != messages {
			s.t.Errorf("the phone has got %d messages, want %d", got, messages)
		}
	})
}

func TestTheInboxBacksOffFromARefusedLiveMessage(t *testing.T) {
	shortform.Skip(t)
	play(t, smallQuota, func(s *scene) {
		h, apps := s.newHouseholdOfApps()
		in := s.inboxOf(h)
		s.stays("Run", func() error { return apps[0].client.Run(s.ctx) })
		ctx, withdraw := context.WithCancel(s.ctx)
		s.tasks.Go(func() { _, _ = in.Ask(ctx, question) }) // it is withdrawn
		time.Sleep(time.Minute)
		s.useUpQuota(in)
		for range 25 { // live messages have a count of their own, which the computer shares with its phones
			apps[0].send(s.ctx, inboxtest.Payload{Kind: "reading", Body: struct{}{}, Live: true})
			time.Sleep(2 * time.Second)
		}
		withdraw()
		got := s.percentOfADay()
		s.t.Logf("it uses %.1f %% of the allowance", got)
		if got > cheap {
			s.t.Errorf("a day uses %.1f %% of the allowance, want at most %v %%", got, cheap)
		}
		s.wantNoOffender()
		if n := len(apps[0].cards.Cards()); n != 1 {
			s.t.Fatalf("the phone shows %d cards beyond the quota, want 1", n)
		}
		sleepUntilMidnight(61 * time.Second)
		if n := len(apps[0].cards.Cards()); n != 0 {
			s.t.Errorf("the phone shows %d cards a minute after midnight, want none", n)
		}
	})
}

func TestTheOutboxOfManyPhonesIsNotShutOutBeyondItsQuota(t *testing.T) {
	shortform.Skip(t)
	play(t, variant{env: []string{"BLINDPOST_QUOTA=messages-per-day=200"}}, func(s *scene) {
		h := s.heedlessHousehold()
		for range 100 {
			config := h.config.Config
			config.Store = &sk.MemoryStore{}
			phone, err := sk.NewClient(sk.ClientConfig{Config: config, URL: h.config.URL})
			s.must(err)
			pairing, err := h.agent.StartPairing(s.ctx, time.Minute)
			s.must(err)
			s.must(phone.Pair(s.ctx, pairing.QR))
			time.Sleep(10 * time.Second)
		}
		in := s.inboxOf(h)
		s.useUpQuota(in)
		_, err := in.Queue(s.ctx, inbox.Notification{Title: "Backup failed"}, inbox.Options{})
		s.must(err)
		sleepUntilMidnight(-time.Second)
		s.wantNoOffender()
		time.Sleep(10 * time.Minute)
		if got := in.Outbox().Waiting; got != 0 {
			s.t.Errorf("%d notifications wait ten minutes after midnight, want none", got)
		}
	})
}

func (s *scene) useUpQuota(in *inbox.Service) {
	s.t.Helper()
	for {
		err := in.Notify(s.ctx, inbox.Notification{Title: "Done"}, inbox.Options{})
		if sk.IsCode(err, sk.CodeRateLimited) {
			return
		}
		s.must(err)
	}
}

// sleepUntilMidnight sleeps until offset after the next midnight UTC.
func sleepUntilMidnight(offset time.Duration) {
	const day = 24 * time.Hour
	time.Sleep(time.Until(time.Now().Truncate(day).Add(day + offset)))
}
