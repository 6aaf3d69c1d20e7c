package costrun

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/internal/app/inbox"
	"blindpost/internal/app/inbox/inboxtest"
	"blindpost/internal/aws/cost"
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
