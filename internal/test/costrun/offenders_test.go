package costrun

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"blindpost/internal/app/inbox"
	"blindpost/internal/test/emulator/inprocess"
	"blindpost/internal/test/skald/rawpeer"
	"blindpost/internal/test/util/shortform"
	"blindpost/shared/base/backoff"
	sk "blindpost/shared/client/skald"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/relay/admin"
	relaylimit "blindpost/shared/relay/limit"
	"blindpost/shared/table"
	"blindpost/shared/table/mem"
)

// These tests let a faulty sender run. docs/relay/aws-reference.md has the logged figures, and limitkeepers_test.go the
// clients that must never be shut out.

const (
	// quarter is the most that one program may use of the default allowance.
	quarter = 25
	// flooding is the pause of a sender of 50 frames a second.
	flooding = 20 * time.Millisecond
)

var smallQuota = variant{env: []string{"BLINDPOST_QUOTA=messages-per-day=20"}}

func TestFaultySendersForADay(t *testing.T) {
	shortform.Skip(t)
	const named, unnamed = true, false
	for _, c := range []struct {
		name    string
		percent float64
		isNamed bool
		variant variant
		enter   func(*scene, *household)
	}{
		{"Go agent with 50 live messages a second", quarter, named, variant{}, func(s *scene, h *household) { s.keepSending(h, flooding, true) }},
		{"raw agent with 50 frames a second", quarter, named, variant{}, func(s *scene, h *household) { s.floodRaw(h, flooding) }},
		{"raw agent with 3 frames a second", quarter, named, variant{}, func(s *scene, h *household) { s.floodRaw(h, time.Second/3) }},
		{"Go agent beyond its quota", quarter, named, smallQuota, func(s *scene, h *household) { s.keepSending(h, 2*time.Second, false) }},
		{"suspended Go agent", cheap, unnamed, variant{}, func(s *scene, h *household) {
			s.suspendHousehold(h)
			s.keepSending(h, flooding, true)
		}},
		{"suspended Go client", cheap, unnamed, variant{}, func(s *scene, h *household) {
			s.suspendHousehold(h)
			h.end()
			s.stays("Run", func() error { return h.phones[0].Run(s.ctx) })
		}},
		{"suspended raw agent", cheap, unnamed, variant{}, func(s *scene, h *household) {
			s.suspendHousehold(h)
			s.floodRaw(h, flooding)
		}},
		{"suspended Go agent with a backoff of a second", cheap, unnamed, variant{}, func(s *scene, h *household) {
			s.suspendHousehold(h)
			h.end()
			h.config.Backoff = sk.Backoff{Min: time.Second, Max: time.Second}
			agent, err := sk.NewAgent(h.config)
			s.must(err)
			s.stays("Run", func() error { return agent.Run(s.ctx) })
		}},
		// Each call makes the inbox try at once, because the operator may just have let it in.
		{"loop of notify beyond its quota", quarter, named, smallQuota, (*scene).notifyLoop},
		{"suspended loop of notify", cheap, unnamed, variant{}, func(s *scene, h *household) {
			s.suspendHousehold(h)
			s.notifyLoop(h)
		}},
		{"loop of notify --queue beyond its quota", cheap, unnamed, smallQuota, func(s *scene, h *household) {
			in := s.inboxOf(h)
			s.every(time.Minute/6, func() {
				_, _ = in.Queue(s.ctx, inbox.Notification{Title: "Backup failed", Replace: "backup"}, inbox.Options{}) // it fails at the end
			})
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			play(t, c.variant, func(s *scene) {
				h := s.heedlessHousehold()
				before := s.read()
				c.enter(s, h)
				sleepUntilMidnight(-time.Second)
				s.wantShare(brakeCount(s.read().since(before), 0), c.percent)
				if offenders := s.offenders(); (len(offenders) == 1) != c.isNamed {
					s.t.Errorf("the offenders are %v, want the sender named: %v", offenders, c.isNamed)
				}
			})
		})
	}
}

// With an exported secret, each notify has a process of its own. The relay accepts each connect, and one refusal in ten seconds
// is too few to shut it out.
func TestFaultySendersThatRestart(t *testing.T) {
	priceStates(t, []waitingState{{"loop of notify with a secret beyond its quota", 130, smallQuota, func(s *scene) {
		h := s.heedlessHousehold()
		s.every(10*time.Second, func() {
			in, stop := h.asInbox()
			defer stop()
			_ = in.Notify(s.ctx, inbox.Notification{Title: "Backup failed"}, inbox.Options{}) // the loop ignores that too
		})
	}}})
}

func TestAbsencesGrowUntilMidnight(t *testing.T) {
	shortform.Skip(t)
	play(t, variant{}, func(s *scene) {
		h := s.heedlessHousehold()
		h.end()
		for n, want := range []time.Duration{time.Minute, 8 * time.Minute, time.Hour, 8 * time.Hour, 8 * time.Hour, 0, time.Minute} {
			x := s.offend(h)
			if want == 0 {
				want = x.At.Truncate(24 * time.Hour).Add(24 * time.Hour).Sub(x.At)
			}
			if got := x.Until.Sub(x.At); got != want {
				s.t.Fatalf("offence %d shuts out for %v, want %v", n+1, got, want)
			}
			time.Sleep(time.Until(x.Until.Add(-2 * time.Second)))
			s.wantShutOut(h)
			time.Sleep(2 * time.Second)
		}
	})
}

func TestTheOperatorSeesPardonsAndForgetsAnOffender(t *testing.T) {
	type byResume struct{}
	leastPolicy := variant{stack: func(o *inprocess.Options) {
		call := o.OnCall
		o.OnCall = func(ctx context.Context, c inprocess.Call, do func() error) error {
			deletes := slices.ContainsFunc(c.Writes(), func(op table.Op) bool { return op.Action == table.Delete })
			if deletes && ctx.Value(byResume{}) != nil {
				return errors.New("the least policy for resume lacks dynamodb:DeleteItem")
			}
			return call(ctx, c, do)
		}
	}}
	play(t, leastPolicy, func(s *scene) {
		h := s.heedlessHousehold()
		h.end()
		s.offend(h)
		s.wantShutOut(h)
		id := requestFor(h.agent)
		overview, err := s.admin().Overview(s.ctx)
		s.must(err)
		if len(overview.Warnings) != 1 || !strings.HasPrefix(overview.Warnings[0].Text, id.ID[:len("skald/")+8]+" was shut out until") {
			s.t.Errorf("the overview warns of %v, want %s", overview.Warnings, id.ID)
		}

		_, err = s.admin().Resume(context.WithValue(s.ctx, byResume{}, true), id)
		s.must(err)
		if offenders := s.offenders(); len(offenders) != 0 {
			s.t.Errorf("the offenders after resume are %v, want none", offenders)
		}
		if x := s.offend(h); x.Offences != 1 {
			s.t.Errorf("the first offence after resume has the number %d, want 1", x.Offences)
		}

		time.Sleep(5 * time.Minute) // the queue still has frames of the flood
		_, err = s.admin().Forget(s.ctx, id)
		s.must(err)
		s.wantNoCountOfRefusals()
		if offenders := s.offenders(); len(offenders) != 0 {
			s.t.Errorf("the offenders after forget are %v, want none", offenders)
		}
	})
}

// The attempts of a suspended id are counted although it has no namespace.
func TestForgetErasesTheAttemptsOfAnIDThatNeverGotIn(t *testing.T) {
	play(t, variant{}, func(s *scene) {
		h := s.heedlessHousehold()
		h.end()
		id := requestFor(h.agent)
		for _, command := range []func(context.Context, admin.Request) (admin.Done, error){s.admin().Forget, s.admin().Admit, s.admin().Suspend} {
			_, err := command(s.ctx, id)
			s.must(err)
		}
		if _, err := s.dialRaw(h, sk.AgentAuth(h.agent.Identity())); !sk.IsCode(err, sk.CodeRateLimited) {
			s.t.Fatalf("Auth = %v, want rate_limited", err)
		}
		_, err := s.admin().Forget(s.ctx, id)
		s.must(err)
		s.wantNoCountOfRefusals()
	})
}

func (s *scene) wantNoCountOfRefusals() {
	s.t.Helper()
	s.must(s.bytes.Table.(*mem.Table).Scan(s.ctx, func(it table.Item) error {
		if strings.Contains(it.Key.Partition, "refusals/") {
			s.t.Errorf("forget has left the item %v", it.Key)
		}
		return nil
	}))
}

func TestAShutOutPhoneLeavesItsHouseholdAlone(t *testing.T) {
	play(t, variant{}, func(s *scene) {
		h := s.heedlessHousehold()
		auth := sk.ClientAuth(h.phones[0].Identity(), h.agent.Identity().Namespace(), "", sk.PlatformIOS)
		conn, err := s.dialRaw(h, auth)
		s.must(err)
		s.sendUntilClosed(conn, rawpeer.PresenceRequest(), flooding)
		if _, err := s.dialRaw(h, auth); !isShutOut(err) {
			s.t.Errorf("the phone's next Auth = %v, want it shut out", err)
		}
		s.stays("Run", func() error { return h.phones[1].Run(s.ctx) })
		h.sendToPhone(h.phones[1], storedBytes, false)
		time.Sleep(5 * time.Second)
		if got := h.stored.Load(); got != 1 {
			s.t.Errorf("the other phone has got %d messages, want 1", got)
		}
	})
}

// A shut-out is an outage for the computer: its alarm fires, and all else waits for its return.
func TestAShutOutComputerLosesNothing(t *testing.T) {
	play(t, variant{}, func(s *scene) {
		var toComputer, toPhone []sk.Message
		heard := []*[]sk.Message{new([]sk.Message), &toPhone, new([]sk.Message)} // of the agent and its phones
		collect := func(into *[]sk.Message) func(context.Context, sk.Event) {
			return func(_ context.Context, e sk.Event) {
				if m, ok := e.(sk.Message); ok && !m.Live {
					*into = append(*into, m)
				}
			}
		}
		h := s.newHousehold(0, func() func(context.Context, sk.Event) {
			into := heard[0]
			heard = heard[1:]
			return collect(into)
		})
		before, stop := h.asInbox()
		alarm := checkIn
		alarm.Within = 5 * time.Minute
		alarm.At = time.Now()
		_, err := before.CheckIn(s.ctx, alarm, inbox.Options{})
		s.must(err)
		stop()
		time.Sleep(time.Until(s.offend(h).Until))
		until := s.offend(h).Until

		h.config.OnEvent = collect(&toComputer)
		in := s.runInbox(h.config)
		inbox.Of(in).Keep(inbox.Snapshot{}, func(inbox.Snapshot) error { return nil })
		if err := inbox.Of(in).Notify(s.ctx, inbox.Notification{Title: "Now"}, inbox.Options{}); err == nil || !strings.Contains(err.Error(), "shut out") {
			s.t.Errorf("Notify = %v, want an error with the relay's reason", err)
		}
		_, err = inbox.Of(in).Queue(s.ctx, inbox.Notification{Title: "Later"}, inbox.Options{})
		s.must(err)
		revoked := h.phones[1].Identity()
		if err := in.Agent().Revoke(s.ctx, revoked.PublicKey()); !errors.Is(err, sk.ErrNotConnected) {
			s.t.Errorf("Revoke = %v, want ErrNotConnected", err)
		}
		time.Sleep(time.Until(until) - time.Minute)
		if pushes := s.provider.pushesAfter(alarm.At); len(pushes) != phones {
			s.t.Errorf("%d pushes have left during the shut-out, want the alarm for each phone", len(pushes))
		}
		s.stays("Run", func() error { return h.phones[0].Run(s.ctx) })
		h.sendToAgent(h.phones[0], storedBytes, false)

		time.Sleep(3 * time.Minute)
		if len(toPhone) != 1 || !strings.Contains(string(toPhone[0].Payload.Body), "Later") {
			s.t.Errorf("the phone has got %d messages, want the queued notification", len(toPhone))
		}
		if len(toComputer) != 1 {
			s.t.Errorf("the computer has got %d messages, want the one that the relay has stored meanwhile", len(toComputer))
		}
		if _, err := s.dialRaw(h, sk.ClientAuth(revoked, h.agent.Identity().Namespace(), "", sk.PlatformIOS)); !sk.IsCode(err, sk.CodeUnauthorized) {
			s.t.Errorf("the revoked phone's Auth = %v, want unauthorized", err)
		}
	})
}

// The connection is closed while frames of it wait in the queue.
func TestAnOffendersAcceptedMessagesArrive(t *testing.T) {
	play(t, variant{}, func(s *scene) {
		h := s.heedlessHousehold()
		var accepted atomic.Int64
		s.keepSending(h, flooding, true)
		for len(s.offenders()) == 0 {
			payload, err := h.agent.NewPayload(sk.KindInboxUpdate, filled(storedBytes))
			s.must(err)
			receipt, err := h.agent.Submit(s.ctx, h.phones[1].Identity().PublicKey(), payload)
			s.must(err)
			s.must(receipt.Wait(s.ctx))
			accepted.Add(1)
			time.Sleep(time.Second)
		}
		s.stays("Run", func() error { return h.phones[1].Run(s.ctx) })
		time.Sleep(time.Minute)
		if got := h.stored.Load(); got != accepted.Load() {
			s.t.Errorf("the phone has got %d messages, want the %d that were accepted", got, accepted.Load())
		}
	})
}

func TestOnlyAHastyPeerWaitsForItsRefusal(t *testing.T) {
	play(t, variant{}, func(s *scene) {
		h := s.heedlessHousehold()
		s.suspendHousehold(h)
		h.end()
		attempt := func() time.Duration {
			began := time.Now()
			if _, err := s.dialRaw(h, sk.AgentAuth(h.agent.Identity())); !sk.IsCode(err, sk.CodeRateLimited) {
				s.t.Fatalf("Auth = %v, want rate_limited", err)
			}
			return time.Since(began).Truncate(10 * time.Second)
		}
		time.Sleep(time.Minute)
		for failures := 1; failures < 20; failures++ {
			if took := attempt(); took != 0 {
				s.t.Fatalf("attempt %d at the protocol's backoff takes %v, want an answer at once", failures, took)
			}
			time.Sleep(sk.DefaultBackoff.Delay(failures, 0))
		}
		for range 8 {
			attempt()
		}
		if took := attempt(); took < 170*time.Second || took > 3*time.Minute {
			s.t.Errorf("the ninth attempt without a pause takes %v, want three minutes", took)
		}
	})
}

// plainMessage is a message to the first phone, which cannot read it.
func plainMessage(h *household, live bool) *skaldpb.RelayFrame {
	return sk.MessageFrame(h.phones[0].Identity().PublicKey(), sk.Sealed{Ciphertext: make([]byte, liveBytes)}, live)
}

// heedlessHousehold is a household whose peers count their stored messages, and ignore the relay's errors.
func (s *scene) heedlessHousehold() (h *household) {
	h = s.newHousehold(0, func() func(context.Context, sk.Event) {
		return func(_ context.Context, e sk.Event) {
			if m, ok := e.(sk.Message); ok && !m.Live {
				h.stored.Add(1)
			}
		}
	})
	return h
}

func (s *scene) offenders() []relaylimit.Offender {
	offenders, err := relaylimit.ListOffenders(s.ctx, s.bytes.Table, time.Now())
	s.must(err)
	return offenders
}

func (s *scene) suspendHousehold(h *household) {
	_, err := s.admin().Suspend(s.ctx, requestFor(h.agent))
	s.must(err)
}

// inboxOf replaces the household's agent by an inbox that can queue.
func (s *scene) inboxOf(h *household) *inbox.Service {
	h.end()
	h.config.OnEvent = nil
	in := inbox.Of(s.runInbox(h.config))
	in.Keep(inbox.Snapshot{}, func(inbox.Snapshot) error { return nil })
	return in
}

// notifyLoop is `while :; do blindpost notify ...; sleep 2; done`.
func (s *scene) notifyLoop(h *household) {
	in := s.inboxOf(h)
	s.tasks.Go(func() {
		for backoff.Sleep(s.ctx, 2*time.Second) == nil {
			_ = in.Notify(s.ctx, inbox.Notification{Title: "Backup failed"}, inbox.Options{}) // the loop ignores that too
		}
	})
}

// keepSending is a program on the Go library that ignores all errors.
func (s *scene) keepSending(h *household, pause time.Duration, live bool) {
	payload, err := h.agent.NewPayload(sk.KindInboxUpdate, filled(liveBytes))
	s.must(err)
	s.tasks.Go(func() {
		for h.agent.WaitConnected(s.ctx) == nil && backoff.Sleep(s.ctx, pause) == nil {
			_ = h.agent.Send(s.ctx, h.phones[0].Identity().PublicKey(), payload, live)
		}
	})
}

// floodRaw replaces the household's agent by one without extensions, which redials at once.
func (s *scene) floodRaw(h *household, pause time.Duration) {
	h.end()
	s.tasks.Go(func() {
		for backoff.Sleep(s.ctx, pause) == nil {
			if conn, err := s.dialRaw(h, sk.AgentAuth(h.agent.Identity())); err == nil {
				s.sendUntilClosed(conn, plainMessage(h, true), pause)
			}
		}
	})
}

func (s *scene) dialRaw(h *household, auth sk.AuthFunc) (*sk.Conn, error) {
	conn, err := sk.Dial(s.ctx, h.config.URL, h.config.Dial)
	if err != nil {
		return nil, err
	}
	if _, err := conn.Authenticate(s.ctx, auth); err != nil {
		conn.Abort()
		return nil, fmt.Errorf("failed to authenticate: %w", err)
	}
	context.AfterFunc(s.ctx, conn.Abort)
	return conn, nil
}

func (s *scene) sendUntilClosed(conn *sk.Conn, f *skaldpb.RelayFrame, pause time.Duration) {
	defer conn.Abort()
	for conn.Send(s.ctx, f) == nil {
		time.Sleep(pause)
	}
}

// offend floods as the household's agent, which must not be running, until that is shut out.
func (s *scene) offend(h *household) relaylimit.Offender {
	s.t.Helper()
	conn, err := s.dialRaw(h, sk.AgentAuth(h.agent.Identity()))
	s.must(err)
	defer time.AfterFunc(time.Minute, conn.Abort).Stop()
	began := time.Now()
	s.sendUntilClosed(conn, plainMessage(h, true), flooding)
	time.Sleep(time.Second)
	offenders := s.offenders()
	if len(offenders) != 1 || offenders[0].At.Before(began) {
		s.t.Fatalf("the offenders after a flood are %v, want its sender", offenders)
	}
	return offenders[0]
}

func isShutOut(err error) bool {
	e, ok := errors.AsType[*sk.RelayError](err)
	return ok && e.Code == sk.CodeRateLimited && strings.Contains(e.Message, "shut out until")
}

func (s *scene) wantShutOut(h *household) {
	s.t.Helper()
	if _, err := s.dialRaw(h, sk.AgentAuth(h.agent.Identity())); !isShutOut(err) {
		s.t.Fatalf("Auth = %v, want it shut out", err)
	}
}
