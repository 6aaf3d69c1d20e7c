package scenarios

import (
	"testing"
	"time"

	"blindpost/shared/push"
)

// takePushCounts counts the pushes since the last call, by kind. A content push carries the
// message, and a wake only tells the phone to connect.
func (w *world) takePushCounts() map[push.Kind]int {
	n := map[push.Kind]int{}
	for _, p := range w.Pushes.Take() {
		n[p.Kind]++
	}
	return n
}

// Fifty messages that are too large for a push cause two wakes: one at once, and one after the wake
// interval, in case the first was lost. Small messages get one content push each.
func TestPolicy_WakesWaitTheirTurn(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(1)
		for range 50 {
			agent.post(h.phones[0], w.message(5000))
		}
		if n := w.takePushCounts(); n[push.Wake] != 1 || n[push.Content] != 0 {
			t.Errorf("pushes at once = %v, want one wake", n)
		}
		w.Sleep(29 * time.Second)
		if n := w.takePushCounts(); len(n) != 0 {
			t.Errorf("pushes within the wake interval = %v, want none", n)
		}
		w.Sleep(time.Second)
		if n := w.takePushCounts(); n[push.Wake] != 1 {
			t.Errorf("pushes after the wake interval = %v, want one wake", n)
		}
		w.Sleep(time.Hour)
		for range 5 {
			agent.post(h.phones[0], w.message(100))
		}
		if n := w.takePushCounts(); n[push.Content] != 5 || n[push.Wake] != 0 {
			t.Errorf("pushes for 5 small messages = %v, want 5 with content", n)
		}
	})
}

// A phone that comes back within the wake interval gets no more wakes.
func TestPolicy_NoWakeForWhoIsBack(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(1)
		agent.post(h.phones[0], w.message(5000))
		agent.post(h.phones[0], w.message(5000))
		w.Pushes.Take()
		phone := h.phones[0].connect()
		w.Sleep(10 * time.Second)
		phone.close()
		w.Sleep(time.Hour)
		if n := w.takePushCounts(); len(n) != 0 {
			t.Errorf("pushes after the phone came back = %v, want none", n)
		}
	})
}

// After a long outage of the provider the phone is woken, and fifty waiting messages cause only a few pushes.
func TestPolicy_AfterALongOutage(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		w.Loud = true
		h, agent := w.namespaceWith(1)
		w.Pushes.Answer(func(push.Notification) error {
			return &push.Failure{Cause: push.Unavailable, Provider: "APNs", Reason: "Shutdown"}
		})
		for range 50 {
			agent.post(h.phones[0], w.message(100))
		}
		w.Sleep(6 * time.Hour)
		if n := w.takePushCounts(); n[push.Content] != 150 || n[push.Wake] > 1000 {
			t.Errorf("%v attempts in six hours, want 150 with content and at most 1000 wakes", n)
		}
		w.Pushes.Answer(nil)
		w.Sleep(10 * time.Minute)
		if n := w.takePushCounts(); n[push.Wake] < 1 || n[push.Wake] > 10 || n[push.Content] != 0 {
			t.Errorf("pushes after the outage = %v, want 1 to 10 wakes and no content", n)
		}
	})
}

// The relay honours a provider's retry delay, and does not retry if no provider is configured.
func TestPolicy_Waits(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		w.Loud = true
		h, agent := w.namespaceWith(1)
		w.Pushes.FailNext(&push.Failure{Cause: push.Suspended, Provider: "APNs", Reason: "x", After: time.Hour}, push.ErrNotConfigured)
		agent.post(h.phones[0], w.message(100))
		w.Sleep(59 * time.Minute)
		if got := w.Pushes.Take(); len(got) != 1 {
			t.Errorf("%d attempts within the hour, want 1", len(got))
		}
		w.Sleep(time.Hour)
		if got := w.Pushes.Take(); len(got) != 1 {
			t.Errorf("%d attempts after the hour, want 1", len(got))
		}
		w.Sleep(24 * time.Hour)
		if got := w.Pushes.Take(); len(got) != 0 {
			t.Errorf("%d attempts without a provider, want none", len(got))
		}
	})
}

// A content push that the provider rejects is retried as a wake.
func TestPolicy_InvalidContent(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		w.Loud = true
		h, agent := w.namespaceWith(1)
		w.Pushes.FailNext(&push.Failure{Cause: push.Invalid, Provider: "APNs", Reason: "PayloadTooLarge"})
		agent.post(h.phones[0], w.message(100))
		w.Sleep(time.Minute)
		if got := w.Pushes.Take(); len(got) != 2 || got[1].Kind != push.Wake {
			t.Errorf("%d attempts, want 2, of which the second is a wake", len(got))
		}
	})
}

// The provider is told until when a message is kept, and when the phone has registered its token.
func TestPolicy_TimesOfAPush(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		w.Loud = true
		h, agent := w.namespaceWith(1)
		named := time.Now()
		h.phones[0].connect().close()
		w.Sleep(time.Hour)
		w.Pushes.FailNext(&push.Failure{Cause: push.Suspended, Provider: "APNs", Reason: "x", After: 48 * time.Hour})
		agent.post(h.phones[0], w.message(100))
		w.Sleep(100 * time.Hour)
		got := w.Pushes.Take()
		if len(got) != 2 || got[0].TTL != 7*24*time.Hour || got[1].TTL > 5*24*time.Hour {
			t.Fatalf("got %d pushes, want 2, with a TTL of 7 days and then at most 5", len(got))
		}
		for _, p := range got {
			if p.TokenAt.Sub(named).Abs() > time.Second {
				t.Errorf("the token was named at %v, want %v", p.TokenAt, named)
			}
		}
	})
}

// A phone whose network has vanished is woken ten seconds after a message, once, and still counts as online.
func TestPolicy_SilentPhone(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(1)
		phone := h.phones[0].connect()
		agent.WantOnline(h.phones[0])
		w.Sleep(time.Minute)
		agent.post(h.phones[0], w.message(100))
		w.Sleep(30 * time.Second)
		if n := w.takePushCounts(); len(n) != 0 {
			t.Errorf("a phone that answers gets %v, want no push", n)
		}
		phone.vanish()
		m := w.message(100)
		agent.post(h.phones[0], m)
		w.Sleep(10*time.Second - time.Millisecond)
		if n := w.takePushCounts(); len(n) != 0 {
			t.Errorf("pushes before ten seconds = %v, want none", n)
		}
		w.Sleep(10 * time.Millisecond)
		if n := w.takePushCounts(); n[push.Content] != 1 {
			t.Errorf("pushes after ten seconds = %v, want one with content", n)
		}
		if !agent.whoIsOnline()[string(h.phones[0].Pub)] {
			t.Error("the phone is offline, want it still online")
		}
		w.Sleep(10 * time.Minute) // its connection times out, and it has already been woken for everything
		if n := w.takePushCounts(); len(n) != 0 {
			t.Errorf("pushes after the connection timed out = %v, want none", n)
		}
		agent.WantOffline(h.phones[0])
		h.phones[0].connect().WantMessages(h.agent, m)
	})
}

// Messages that arrive after a silent phone was woken cause another push when its connection times out.
func TestPolicy_SilentPhoneGetsMore(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(1)
		phone := h.phones[0].connect()
		agent.WantOnline(h.phones[0])
		phone.vanish()
		for range 3 {
			agent.post(h.phones[0], w.message(100))
			w.Sleep(15 * time.Second)
		}
		if n := w.takePushCounts(); n[push.Content] != 1 {
			t.Errorf("pushes while the phone is silent = %v, want one with content", n)
		}
		w.Sleep(10 * time.Minute)
		if n := w.takePushCounts(); n[push.Content] != 1 {
			t.Errorf("pushes after the connection timed out = %v, want one with content", n)
		}
	})
}

// A wake that was scheduled while the phone was offline is still sent if the phone has connected
// and gone silent since.
func TestPolicy_SilentWhenItsTurnComes(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(1)
		for range 2 {
			agent.post(h.phones[0], w.message(5000))
		}
		if n := w.takePushCounts(); n[push.Wake] != 1 {
			t.Errorf("pushes at once = %v, want one wake", n) // and one is due in 30 s
		}
		phone := h.phones[0].connect()
		agent.WantOnline(h.phones[0])
		phone.vanish()
		agent.post(h.phones[0], w.message(5000))
		w.Sleep(31 * time.Second)
		if n := w.takePushCounts(); n[push.Wake] != 1 {
			t.Errorf("pushes after the wake interval = %v, want one wake", n)
		}
	})
}
