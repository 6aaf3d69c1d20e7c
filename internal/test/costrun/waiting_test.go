package costrun

import (
	"context"
	"crypto/tls"
	"errors"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/internal/app/card"
	"blindpost/internal/app/inbox"
	"blindpost/internal/app/waiting"
	"blindpost/internal/aws/awsstack"
	"blindpost/internal/aws/cost"
	"blindpost/internal/aws/flood"
	"blindpost/internal/test/emulator/apigwtest"
	"blindpost/internal/test/util/shortform"
	"blindpost/shared/base/backoff"
	sk "blindpost/shared/client/skald"
	"blindpost/shared/relay/admin"
	"blindpost/shared/settings"
	"blindpost/shared/table/mem"
)

// These tests price the states in which a client waits unattended, in percent of the spending brake's default allowance
// for a day. docs/relay/aws-reference.md has the logged figures. The background process cannot run in simulated time, so the
// tests call its inbox, at the pace of package waiting.

const (
	// cheap is the most that a waiting state may use, unless a protocol or a user's own probes set its pace.
	cheap = 10
	// hookPatience is how long a headless hook waits for the relay.
	hookPatience = time.Minute
	// healthCheckEvery is the interval in compose.bridge.yaml.
	healthCheckEvery = time.Minute
)

var (
	question     = inbox.Request{Card: card.Card{Type: card.Approval, Title: "Deploy?"}}
	privateRelay = variant{env: []string{"BLINDPOST_ADMISSION=ask"}}
)

// waitingState is a state that enter begins, and that lasts until the test ends.
type waitingState struct {
	name    string
	percent float64
	variant variant
	enter   func(*scene)
}

func TestWaitingOnSkald(t *testing.T) {
	priceStates(t, []waitingState{
		{"open question", 1, variant{}, func(s *scene) { s.ask(s.computer()) }},
		{"suspended with a question", cheap, variant{}, func(s *scene) {
			in := s.computer()
			s.ask(in)
			s.suspend(in)
		}},
		{"suspended with check-ins", cheap, variant{}, func(s *scene) {
			in := s.computer()
			s.suspend(in)
			s.every(cost.CheckInEvery, func() {
				c := checkIn
				c.At = time.Now()
				if _, err := inbox.Of(in).CheckIn(s.ctx, c, inbox.Options{}); s.ctx.Err() == nil && !errors.Is(err, sk.ErrNotConnected) {
					s.t.Errorf("CheckIn = %v, want ErrNotConnected", err)
				}
			})
		}},
		{"suspended with a queued notification", cheap, variant{}, func(s *scene) {
			in := s.computer()
			inbox.Of(in).Keep(inbox.Snapshot{}, func(inbox.Snapshot) error { return nil })
			s.suspend(in)
			_, err := inbox.Of(in).Queue(s.ctx, inbox.Notification{Title: "Backup failed"}, inbox.Options{})
			s.must(err)
		}},
		{"forgotten with an open call", cheap, privateRelay, func(s *scene) {
			in := s.runInbox(s.unknownComputer()) // to the relay, a forgotten computer is an unknown one
			s.stays("Check", func() error {
				_, err := inbox.Of(in).Check(s.ctx, 24*time.Hour)
				return err
			})
		}},
		{"changing cards", 15, variant{}, (*scene).changingCards}, // the web app's probes come on top
		{"one hook", cheap, variant{}, func(s *scene) { s.hooks(1) }},
		{"twelve hooks", cheap, variant{}, func(s *scene) { s.hooks(12) }},
		{"two copies ask", 50, variant{}, (*scene).twoCopies}, // waiting.AfterDisplacement says why this is not cheap
		{"health check", cheap, variant{}, func(s *scene) { s.healthChecks(s.computer()) }},
		{"health check without admission", 16, privateRelay, func(s *scene) { s.healthChecks(s.runInbox(s.unknownComputer())) }},
		{"agent without admission", 14, privateRelay, func(s *scene) {
			agent, err := sk.NewAgent(s.unknownComputer())
			s.must(err)
			s.tasks.Go(func() { _ = agent.Run(s.ctx) })
		}},
	})
}

func priceStates(t *testing.T, states []waitingState) {
	shortform.Skip(t)
	for _, state := range states {
		t.Run(state.name, func(t *testing.T) {
			play(t, state.variant, func(s *scene) {
				state.enter(s)
				got := s.percentOfADay()
				s.t.Logf("it uses %.1f %% of the allowance", got)
				if got > state.percent {
					s.t.Errorf("a day uses %.1f %% of the allowance, want at most %v %%", got, state.percent)
				}
			})
		})
	}
}

// However long a hook has waited and whoever shares its reports, it must notice an outage.
func TestWaitingHooksGiveUp(t *testing.T) {
	for name, outage := range map[string]func(*scene, *sk.Inbox){
		"suspended":  (*scene).suspend,
		"only pongs": func(s *scene, _ *sk.Inbox) { s.api.Fail(func(string) int { return http.StatusInternalServerError }) },
	} {
		t.Run(name, func(t *testing.T) {
			play(t, variant{}, func(s *scene) {
				in := s.computer()
				var hooks sync.WaitGroup
				for range 3 {
					s.ask(in)
					hooks.Go(func() { _ = s.awaitOutage(in) })
				}
				time.Sleep(7 * time.Minute)
				_, err := inbox.Of(in).Check(s.ctx, 0) // a new report is the worst case
				s.must(err)
				began := time.Now()
				outage(s, in)
				hooks.Wait()
				if took := time.Since(began); took < hookPatience || took > hookPatience+31*time.Second {
					s.t.Errorf("the hooks gave up after %v, want %v and up to 30 s more", took, hookPatience)
				}
			})
		})
	}
}

// scene is a simulation with clients that run until ctx ends.
type scene struct {
	*simulation
	ctx   context.Context
	tasks sync.WaitGroup
}

func play(t *testing.T, v variant, script func(*scene)) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 26*time.Hour)
		s := &scene{simulation: openVariant(t, 1, maxAge, nil, v), ctx: ctx}
		// Full handshakes would take most of the processor time.
		s.tlsConfig().ClientSessionCache = tls.NewLRUClientSessionCache(1)
		s.tlsConfig().CurvePreferences = []tls.CurveID{tls.X25519}
		defer func() {
			cancel()
			s.tasks.Wait()
			time.Sleep(time.Minute) // let the disconnects be handled
		}()
		script(s)
	})
}

func (s *scene) tlsConfig() *tls.Config {
	return s.api.Client().Transport.(*http.Transport).TLSClientConfig
}

func (s *scene) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// percentOfADay runs the first hour, in which all clients reach their final pace, and then the lifetime of one
// connection, which stands for the rest of the day.
func (s *scene) percentOfADay() float64 {
	counted := func(d time.Duration) float64 {
		before := s.read()
		time.Sleep(d)
		return brakeCount(s.read().since(before), 0)
	}
	usd := counted(time.Hour)
	usd += counted(maxAge) * 23 / maxAge.Hours()
	return s.percentOfAllowance(usd)
}

func (s *scene) percentOfAllowance(usd float64) float64 {
	v, err := awsstack.Parse(map[string]string{"brake": "true"})
	s.must(err)
	allowance := float64(settings.BrakeAllowance.Of(v)) / 100
	return 100 * usd / allowance
}

// brakeCount is what the spending brake counts for a usage, in US dollars.
func brakeCount(u cost.Use, appRequests float64) float64 {
	return u.Counted().USD() + flood.Traffic{AppRequests: appRequests}.USD()
}

// every calls f at once, and then at an interval.
func (s *scene) every(interval time.Duration, f func()) {
	s.tasks.Go(func() {
		for s.ctx.Err() == nil {
			next := time.Now().Add(interval)
			f()
			_ = backoff.Sleep(s.ctx, time.Until(next))
		}
	})
}

// computer returns the running inbox of a household whose phones sleep.
func (s *scene) computer() *sk.Inbox {
	h := s.newHousehold(0, nil)
	h.end()
	h.config.OnEvent = nil
	return s.runInbox(h.config)
}

func (s *scene) unknownComputer() sk.AgentConfig {
	dial := sk.DialOptions{TLSConfig: s.tlsConfig().Clone(), DialContext: s.dialFrom(0)}
	return sk.AgentConfig{Store: &sk.MemoryStore{}, Dial: dial, URL: s.api.URL() + "/" + apigwtest.Stage}
}

func (s *scene) runInbox(config sk.AgentConfig) *sk.Inbox {
	in := newInbox(s.t, config)
	s.tasks.Go(func() { _ = in.Run(s.ctx) }) // its calls would fail too
	return in
}

// suspend is `blindpost admin suspend`.
func (s *scene) suspend(in *sk.Inbox) {
	_, err := s.admin().Suspend(s.ctx, requestFor(in.Agent()))
	s.must(err)
}

func (s *scene) admin() *admin.Admin {
	core, err := s.sweeper.Load().App.Relay(s.ctx)
	s.must(err)
	scan := s.bytes.Table.(*mem.Table).Scan
	return admin.New(admin.Options{Core: core, Groups: scan, Snapshot: scan})
}

func requestFor(a *sk.Agent) admin.Request {
	return admin.Request{ID: "skald/" + a.Identity().Namespace().Hex()}
}

// stays runs a call that must last until the end.
func (s *scene) stays(name string, call func() error) {
	s.tasks.Go(func() {
		if err := call(); s.ctx.Err() == nil {
			s.t.Errorf("%s = %v, want it to keep waiting", name, err)
		}
	})
}

// ask opens a question, and gives it time to reach the relay.
func (s *scene) ask(in *sk.Inbox) {
	s.stays("Ask", func() error {
		_, err := inbox.Of(in).Ask(s.ctx, question)
		return err
	})
	time.Sleep(7 * time.Second)
}

// changingCards replaces a question every few minutes, while one phone stays connected and the other sleeps.
func (s *scene) changingCards() {
	h, apps := s.newHouseholdOfApps()
	h.end()
	h.config.OnEvent = nil
	in := s.runInbox(h.config)
	s.stays("Run", func() error { return apps[0].client.Run(s.ctx) })
	s.every(betweenPrompts, func() {
		ctx, withdraw := context.WithCancel(s.ctx)
		defer withdraw()
		s.tasks.Go(func() {
			defer withdraw()
			if backoff.Sleep(ctx, betweenPrompts) != nil {
				return
			}
			if n := len(apps[0].cards.Cards()); n != 1 {
				s.t.Errorf("the phone shows %d cards, want 1", n)
			}
		})
		if _, err := inbox.Of(in).Ask(ctx, question); ctx.Err() == nil {
			s.t.Errorf("Ask = %v, want it to keep waiting", err)
		}
	})
}

func (s *scene) hooks(n int) {
	in := s.computer()
	for range n {
		s.stays("AwaitOutage", func() error { return s.awaitOutage(in) })
		s.ask(in)
	}
}

func (s *scene) awaitOutage(in *sk.Inbox) error {
	return waiting.AwaitOutage(s.ctx, hookPatience, func(maxAge time.Duration) (time.Duration, error) {
		ctx, cancel := context.WithTimeout(s.ctx, hookPatience)
		defer cancel()
		return inbox.Of(in).CheckRecent(ctx, hookPatience, maxAge)
	})
}

func (s *scene) healthChecks(in *sk.Inbox) {
	s.every(healthCheckEvery, func() { _, _ = inbox.Of(in).Check(s.ctx, 0) })
}

// twoCopies has two jobs with one exported secret ask. Each turn has a new inbox, as it has a new background process.
func (s *scene) twoCopies() {
	h := s.newHousehold(0, nil)
	h.end()
	exported, err := h.config.Store.Load()
	s.must(err)
	for range 2 {
		config := h.config
		config.SharedIdentity = true
		config.OnEvent = nil
		s.stays("Ask", func() error {
			for turns := 0; ; turns++ {
				config.Store = sk.NewMemoryStore(exported)
				if _, err := inbox.Of(s.runInbox(config)).Ask(s.ctx, question); !errors.Is(err, sk.ErrReplaced) {
					return err
				}
				_ = backoff.Sleep(s.ctx, waiting.AfterDisplacement(turns))
			}
		})
		time.Sleep(5 * time.Second)
	}
}
