package scenarios

import (
	"testing"
	"time"

	"blindpost/internal/test/bubble"
	"blindpost/shared/push"
)

func stalls(push.Notification) error {
	return &push.Failure{Cause: push.Unavailable, Provider: "Web Push", Reason: "no answer in time", MaybeSent: true}
}

func answers503(push.Notification) error {
	return &push.Failure{Cause: push.Unavailable, Provider: "Web Push", Reason: "status 503"}
}

// beginOutage returns an agent and its sleeping phone, whose push service fails in the given way.
func (w *world) beginOutage(answer func(push.Notification) error) (*ackingPeer, *member) {
	w.Loud = true
	h, agent := w.ackingNamespace(1)
	w.Pushes.Answer(answer)
	return agent, h.phones[0]
}

// endOutage expects one wake within a time of the recovery, and no other push.
func (w *world) endOutage(within time.Duration) bubble.SentPush {
	w.T.Helper()
	w.Pushes.Take()
	w.Pushes.Answer(nil)
	deadline := time.Now().Add(within)
	w.Sleep(4 * time.Hour)
	got := w.Pushes.Take()
	if len(got) != 1 || got[0].Kind != push.Wake {
		w.T.Fatalf("the pushes after the outage are %v, want one wake", got)
	}
	if late := got[0].At.Sub(deadline); late > 0 {
		w.T.Errorf("the wake came %v after the outage, want at most %v", within+late, within)
	}
	return got[0]
}

// wantTenAttempts checks the attempts for a message that has just been stored, none of which gets an answer.
func (w *world) wantTenAttempts(withContent int) {
	w.T.Helper()
	last := time.Now()
	w.Sleep(14 * time.Hour)
	got := w.Pushes.Take()
	if len(got) != 10 {
		w.T.Fatalf("%d attempts, want 10", len(got))
	}
	for i, minutes := range []time.Duration{0, 0, 1, 2, 4, 8, 16, 32, 64, 128} {
		want := minutes * time.Minute
		if pause := got[i].At.Sub(last); pause < want-time.Second || pause > want*3/2+time.Second {
			w.T.Errorf("attempt %d follows a pause of %v, want %v and up to half as much jitter", i+1, pause, want)
		}
		if (got[i].Kind == push.Content) != (i < withContent) {
			w.T.Errorf("attempt %d is a %v, want content in the first %d", i+1, got[i], withContent)
		}
		last = got[i].At
	}
}

func TestOutage_TenUnansweredAttempts(t *testing.T) {
	inBubble(t, func(_ *testing.T, w *world) {
		agent, phone := w.beginOutage(stalls)
		agent.store(phone, expendable)
		w.wantTenAttempts(3)
	})
}

func TestOutage_ANewMessageHasItsOwnPausesAndCount(t *testing.T) {
	for name, c := range map[string]struct{ size, withContent int }{"small": {100, 3}, "too large for a push": {5000, 0}} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(_ *testing.T, w *world) {
				agent, phone := w.beginOutage(stalls)
				agent.store(phone, expendable)
				w.Sleep(200 * time.Minute) // between the ninth attempt and the tenth
				w.Pushes.Take()
				agent.exchange(agent.wrap(stored(phone, w.message(c.size), 2, 0)), "ok")
				w.wantTenAttempts(c.withContent)
			})
		})
	}
}

func TestOutage_EndsWithOneWake(t *testing.T) {
	for name, c := range map[string]struct {
		answer   func(push.Notification) error
		messages int
		apart    time.Duration
	}{
		"a stall of three minutes": {stalls, 1, 0},
		"a burst in a stall":       {stalls, 24, 0},
		"a long stall":             {stalls, 24, 5 * time.Minute},
		"a burst of refusals":      {answers503, 24, 0},
		"two hours of refusals":    {answers503, 24, 5 * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(_ *testing.T, w *world) {
				agent, phone := w.beginOutage(c.answer)
				for range c.messages {
					w.Sleep(c.apart)
					agent.store(phone, expendable)
				}
				w.Sleep(3 * time.Minute)
				w.endOutage(8 * time.Minute)
			})
		})
	}
}

func TestOutage_TheWakeKeepsTheUrgencyAndTTLOfThoseItReplaces(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		agent, phone := w.beginOutage(answers503)
		expires := time.Now().Add(2 * time.Hour)
		agent.store(phone, ttl(7200))
		w.Sleep(10 * time.Minute)
		agent.store(phone, ttl(300), lowUrgency)
		w.Sleep(time.Hour)
		got := w.endOutage(8 * time.Minute)
		if want := expires.Sub(got.At); got.LowUrgency || (got.TTL-want).Abs() > time.Second {
			t.Errorf("the wake has the TTL %v and low urgency %t, want %v and false", got.TTL, got.LowUrgency, want)
		}
	})
}

// A message that has rung stays in the mailbox, but must not keep the wake of a later one alive.
func TestOutage_TheWakeEndsWithItsTTL(t *testing.T) {
	inBubble(t, func(_ *testing.T, w *world) {
		agent, phone := w.beginOutage(stalls)
		agent.store(phone, expendable)
		w.Sleep(3 * time.Minute)
		w.endOutage(8 * time.Minute)

		w.Pushes.Answer(stalls)
		agent.store(phone, ttl(12*60))
		w.Sleep(time.Hour)
		w.wantPushCount(5)
	})
}

// The wake's pause can last hours, in which the phone may fetch its messages and get a push for another.
func TestOutage_TheWakeEndsOnceItsMessagesAreFetched(t *testing.T) {
	for name, c := range map[string]struct {
		unacknowledged uint64
		wakes          int
	}{"all": {0, 0}, "all but one": {1, 1}} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(_ *testing.T, w *world) {
				agent, phone := w.beginOutage(stalls)
				first := agent.store(phone, expendable)
				second := agent.store(phone, expendable)
				w.Sleep(200 * time.Minute) // between the ninth attempt and the tenth
				w.Pushes.Answer(nil)

				app := phone.connectAcking()
				app.ack(app.wantDeliveries(0, first, second) - c.unacknowledged)
				app.close()
				agent.WantOnline(phone)
				agent.WantOffline(phone)
				w.Sleep(time.Minute)
				w.Pushes.Take()

				w.wantRung(agent.store(phone, expendable))
				w.wantPushesIn(4*time.Hour, c.wakes)
			})
		})
	}
}

// A slow service delivers the pushes that it leaves unanswered, and the app can keep only those with content silent.
func TestOutage_AnUnansweredPushOfLowUrgencyStaysSilent(t *testing.T) {
	inBubble(t, func(_ *testing.T, w *world) {
		agent, phone := w.beginOutage(stalls)
		agent.store(phone, lowUrgency)
		w.wantTenAttempts(10)
	})
}
