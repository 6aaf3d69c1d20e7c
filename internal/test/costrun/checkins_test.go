package costrun

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/internal/app/inbox"
	"blindpost/internal/app/inbox/inboxtest"
	"blindpost/internal/aws/cost"
	"blindpost/internal/test/util/shortform"
	sk "blindpost/shared/client/skald"
)

// A check-in renews an alarm, which is a dead man's switch: the relay rings the phones if no further check-in comes in
// time. A household is one simulated computer (the agent) with its phones.

var checkIn = inbox.CheckIn{Name: "nas", Within: 15 * time.Minute, Text: "The NAS is silent"}

var appFeatures = append([]string{"alarms"}, inboxtest.GuardFeatures...)

// newInbox returns the inbox of a background process, whose phones can show cards and alarms.
func newInbox(t *testing.T, config sk.AgentConfig) *sk.Inbox {
	in, err := sk.NewInbox(sk.InboxConfig{AgentConfig: config})
	if err != nil {
		t.Fatal(err)
	}
	features := map[inbox.Key][]string{}
	for _, p := range in.Phones() {
		features[p.Key] = appFeatures
	}
	inbox.Of(in).Remember(features, nil)
	return in
}

// asInbox replaces the household's agent by an inbox.
func (h *household) asInbox() (_ *inbox.Service, stop func()) {
	h.end()
	in := newInbox(h.t, h.config)
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = in.Run(ctx) }) // its calls would fail too
	return inbox.Of(in), func() {
		cancel()
		running.Wait()
	}
}

func (h *household) checkIn(in *inbox.Service) {
	c := checkIn
	c.At = time.Now()
	if kept, err := in.CheckIn(context.Background(), c, inbox.Options{}); err != nil || kept.Silence.ID != 0 {
		h.t.Errorf("CheckIn = %+v, %v, want no error and no earlier silence", kept, err)
	}
}

// checkInsDay runs the day of a computer that does nothing but check in, and returns its usage.
// Then the computer dies, and its phones must ring.
func checkInsDay(t *testing.T) (use cost.Use) {
	synctest.Test(t, func(t *testing.T) {
		s := open(t, maxAge, nil)
		h := s.newHousehold(0, nil)
		in, stop := h.asInbox()
		time.Sleep(time.Until(time.Now().Truncate(time.Hour).Add(2*time.Hour + scheduleOffset)))
		begin := time.Now()
		before := s.read()
		for at := begin; at.Before(begin.Add(24 * time.Hour)); at = at.Add(cost.CheckInEvery) {
			h.checkIn(in)
			time.Sleep(time.Until(at.Add(cost.CheckInEvery)))
		}
		use = s.read().since(before)
		stop()
		time.Sleep(checkIn.Within - cost.CheckInEvery)
		early := s.read().since(before).Push.Publishes
		time.Sleep(4 * time.Minute)
		inTime := s.read().since(before).Push.Publishes
		time.Sleep(time.Hour)
		if all := s.read().since(before).Push.Publishes; early != 0 || inTime != phones || all != phones {
			t.Errorf("%v pushes within the delay, %v four minutes later, and %v in all, want 0 and then one for each phone", early, inTime, all)
		}
		if worst := s.log.problems(); worst != "" {
			t.Errorf("logged: %s", worst)
		}
	})
	return use
}

// Beyond a daily quota, the relay still takes a renewal a minute for each alarm, and four for the shortest. A connection
// has 60 commands a minute, which 15 such alarms use up. docs/relay/aws-hosting.md has the logged figures.
func TestCheckInsBeyondAQuota(t *testing.T) {
	shortform.Skip(t)
	const measured = 10 * time.Minute
	for _, c := range []struct {
		name          string
		alarms        int
		within, every time.Duration
		mostCents     float64
	}{
		{"one alarm each minute", 1, time.Hour, time.Minute + time.Second, 4},
		{"the most that is accepted", 15, time.Minute, 15*time.Second + 200*time.Millisecond, 180},
	} {
		t.Run(c.name, func(t *testing.T) {
			play(t, smallQuota, func(s *scene) {
				h := s.newHousehold(0, nil)
				h.config.OnEvent = nil // it takes each refusal for a failure
				in, stop := h.asInbox()
				defer stop()
				began := time.Now()
				for i := range c.alarms {
					alarm := inbox.CheckIn{Name: fmt.Sprint("job ", i), Within: c.within}
					s.every(c.every, func() {
						alarm.At = time.Now()
						_, _ = in.CheckIn(s.ctx, alarm, inbox.Options{}) // the loop ignores refusals
					})
					time.Sleep(time.Second)
				}
				time.Sleep(20 * c.every) // this uses up the quota
				before := s.read()
				time.Sleep(measured)
				use := s.read().since(before)
				cents := 100 * brakeCount(use, 0) * float64(24*time.Hour/measured)
				s.t.Logf("the brake counts %.0f cents a day", cents)
				if cents > c.mostCents {
					s.t.Errorf("the brake counts %.0f cents a day, want at most %.0f", cents, c.mostCents)
				}
				time.Sleep(c.within)
				if pushes := s.provider.pushesAfter(began); len(pushes) > 0 {
					s.t.Errorf("%d pushes have left, want no false alarm", len(pushes))
				}
			})
		})
	}
}
