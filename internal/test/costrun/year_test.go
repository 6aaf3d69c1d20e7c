package costrun

import (
	"context"
	"errors"
	"testing"
	"time"

	"blindpost/internal/app/inbox"
	"blindpost/internal/test/util/shortform"
	"blindpost/shared/client/agentknock"
	sk "blindpost/shared/client/skald"
)

const (
	idleDays = 400
	// ownersDelay is how many days after seeing a warning the owner opens the app. The warning promises two weeks, and
	// the owner sees it up to a day late.
	ownersDelay = 12
)

// idleKind is a kind of household that has nothing to show for more than a year.
type idleKind struct {
	name string
	// daily, if set, is what its computer or its owner does on a day, from day 0 on.
	daily func(h *idleHousehold, day int)
	// ring is what must ring its phones on the last day.
	ring func(*idleHousehold)
	// isWarned says that an open relay would delete its pairings, unless its owner heeds the warnings.
	isWarned bool
}

var idleKinds = []idleKind{
	{name: "an armed alarm", daily: checkInMonthly, ring: (*idleHousehold).die},
	{name: "an unread alarm", daily: missAlarm, ring: comeBack, isWarned: true},
	{name: "a job that reports failures", ring: reportFailure, isWarned: true},
	{name: "a hook", ring: askAtPrompt, isWarned: true},
	{name: "a backend", daily: restartWeekly, ring: sendFromBackend},
	{name: "a stopped backend", ring: sendFromBackend, isWarned: true},
}

// People install Blindpost for the rare day on which something fails. So each kind of household must ring after 400 idle
// days. Its owner opens the app only when a warning says so, and then at the last moment.
func TestEveryHouseholdRingsAfter400Days(t *testing.T) {
	shortform.Skip(t)
	for name, isPrivate := range map[string]bool{"private": true, "open": false} {
		t.Run(name, func(t *testing.T) { playIdle(t, isPrivate, leaveIdle) })
	}
}

func leaveIdle(s *idleScene) {
	var owners []*owner
	for _, kind := range idleKinds {
		owners = append(owners, &owner{idleHousehold: s.newIdleHousehold(), kind: kind})
	}
	ringDevice := s.sleepingDevice()
	for day := range idleDays {
		tomorrow := time.Now().Add(oneDay)
		for _, o := range owners {
			o.live(day)
		}
		s.pass(oneDay-idleSweepEvery, idleSweepEvery)
		s.must(s.stack.Sweep())
		time.Sleep(time.Until(tomorrow))
	}
	for _, o := range owners {
		o.wantWarnings()
		o.kind.ring(o.idleHousehold)
		o.wantRung(o.kind.name)
		before := o.messages.Load() + o.alarms.Load()
		o.openApp(o.phones[0])
		if o.messages.Load()+o.alarms.Load() == before {
			s.t.Errorf("%s: the app has got nothing, want the message of the push", o.kind.name)
		}
	}
	ringDevice()
}

// owner is a household with the person who reads its pushes.
type owner struct {
	*idleHousehold
	kind     idleKind
	warnedOn []int // the days of the warnings
}

// live is the beginning of a day. It allows no push but a warning to all phones.
func (o *owner) live(day int) {
	warned := 0
	for _, token := range o.subscriptions {
		all, warnings := o.s.pushes.take(token)
		if all != warnings || warnings > 1 {
			o.t.Errorf("%s: %d pushes with %d warnings on day %d, want at most one warning", o.kind.name, all, warnings, day)
		}
		warned += warnings
	}
	if warned == phones {
		o.warnedOn = append(o.warnedOn, day)
	} else if warned != 0 {
		o.t.Errorf("%s: %d phones were warned on day %d, want all or none", o.kind.name, warned, day)
	}
	if n := len(o.warnedOn); n > 0 && day == o.warnedOn[n-1]+ownersDelay {
		o.openApp(o.phones[0])
	}
	if o.kind.daily != nil {
		o.kind.daily(o.idleHousehold, day)
	}
}

func (o *owner) wantWarnings() {
	want := 0
	if o.kind.isWarned && !o.s.isPrivate {
		want = idleDays / 90
	}
	if len(o.warnedOn) != want {
		o.t.Errorf("%s: warnings on the days %v, want %d warnings", o.kind.name, o.warnedOn, want)
	}
}

func checkInMonthly(h *idleHousehold, day int) {
	if day%30 == 0 {
		h.expect(35 * oneDay)
	}
}

// missAlarm lets the computer die on the first day. The owner swipes the alarm away, and opens the second phone only
// shortly before a year is over.
func missAlarm(h *idleHousehold, day int) {
	switch day {
	case 0:
		h.die()
		h.wantRung("the alarm on day 0")
	case 362:
		before := h.alarms.Load()
		h.openApp(h.phones[1])
		if got := h.alarms.Load() - before; got != 1 {
			h.t.Errorf("the app shows %d alarms on day %d, want 1", got, day)
		}
	}
}

func comeBack(h *idleHousehold) { h.expect(time.Hour) }

// reportFailure is `blindpost run --queue --on failure`, which does not connect while its job succeeds.
func reportFailure(h *idleHousehold) {
	h.command(func(ctx context.Context, in *inbox.Service) error {
		_, err := in.Queue(ctx, inbox.Notification{Title: "The pool is degraded"}, inbox.Options{})
		return err
	})
}

// askAtPrompt is the hook of a coding agent, whose request nobody answers.
func askAtPrompt(h *idleHousehold) {
	h.command(func(ctx context.Context, in *inbox.Service) error {
		ctx, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		if _, err := in.Ask(ctx, question); !errors.Is(err, context.DeadlineExceeded) {
			h.t.Errorf("Ask = %v, want it to wait for an answer", err)
		}
		return nil
	})
}

// restartWeekly stands for a backend that is always connected, whose pings would take too much real time.
func restartWeekly(h *idleHousehold, day int) {
	if day%7 == 0 {
		h.s.connect(h.newBackend(), func(context.Context) {})
	}
}

func sendFromBackend(h *idleHousehold) {
	h.agent = h.newBackend()
	h.s.connect(h.agent, func(context.Context) {
		for _, phone := range h.phones {
			h.sendToPhone(phone, storedBytes, false)
		}
	})
}

func (h *idleHousehold) newBackend() *sk.Agent {
	agent, err := sk.NewAgent(h.config)
	h.s.must(err)
	return agent
}

// sleepingDevice pairs an Agentknock device with a client, and disconnects both. The function that it returns sends a
// request, and expects the device's only push.
func (s *idleScene) sleepingDevice() (ring func()) {
	const installation = "cAbCdEfGhIjKlMnOpQrStU"
	device, client := s.agentknockPeers()
	s.must(device.SetPush(s.ctx, installation))
	desk := s.runDesk(device)
	pairing, exchange := s.request(client, client.ID)
	s.answer(desk, client, exchange)
	s.must(desk.SetClientState(s.ctx, client.ID, "active"))
	pairing.Stop()
	desk.Stop()
	return func() {
		_, exchange := s.request(client, agentknock.NewID(time.Now()))
		time.Sleep(5 * time.Second)
		if all, _ := s.pushes.take(installation); all != 1 {
			s.t.Errorf("the Agentknock device has got %d pushes, want 1", all)
		}
		s.answer(s.runDesk(device), client, exchange)
	}
}

func (s *idleScene) answer(desk *agentknock.Desk, client *agentknock.Client, exchange *agentknock.Exchange) {
	time.Sleep(time.Second) // the request reaches the device
	desk.Respond(client.ID, exchange.ID(), []byte(`"response"`))
	ctx, cancel := context.WithTimeout(s.ctx, time.Minute)
	defer cancel()
	_, err := exchange.Response(ctx)
	s.must(err)
	s.must(exchange.Complete(ctx, []byte(`"completion"`)))
}
