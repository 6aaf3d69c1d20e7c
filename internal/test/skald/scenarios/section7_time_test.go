package scenarios

import (
	"testing"
	"time"

	"blindpost/shared/gateway"
)

// detectionDelay is how long the relay takes to notice a dead network: 120 s of silence, and the
// second that the peer has to answer the close.
const detectionDelay = 121 * time.Second

// A connection whose network is gone is noticed 120 s after its last frame. Until then the peer
// counts as online.
func TestSection7_SilentDeath(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(2)
		dead := h.phones[0].connect()
		other := h.phones[1].connect()
		agent.WantOnline(h.phones[0])
		agent.WantOnline(h.phones[1])
		dead.WantOnline(h.phones[1])
		w.Sleep(50 * time.Second) // its last frame is the pong at 30 s
		dead.vanish()

		w.Sleep(99 * time.Second)
		if !agent.whoIsOnline()[string(h.phones[0].Pub)] {
			t.Error("the phone is offline before the idle timeout, want it online")
		}
		agent.wantNothing()
		w.Sleep(detectionDelay - 119*time.Second)
		agent.WantOffline(h.phones[0])
		other.WantOffline(h.phones[0])
		if agent.whoIsOnline()[string(h.phones[0].Pub)] {
			t.Error("the phone is online after the idle timeout, want it offline")
		}

		// Section 6.4: from now on, a live message gets PeerOffline.
		m := w.message(10)
		m.Live = true
		agent.post(h.phones[0], m)
		agent.WantPeerOffline(h.phones[0])
		w.Sleep(time.Hour)
		agent.wantNothing()
		other.wantNothing()
	})
}

// A peer that reconnects within detectionDelay causes no presence event, neither then nor when the
// old connection ends.
func TestSection7_BackBeforeTheEndIsNoticed(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(1)
		old := h.phones[0].connect()
		agent.WantOnline(h.phones[0])
		w.Sleep(10 * time.Second)
		old.vanish()

		w.Sleep(60 * time.Second)
		again := h.phones[0].connect()
		agent.wantNothing()
		w.Sleep(10 * time.Minute)
		agent.wantNothing()
		again.wantNothing()
		if !agent.whoIsOnline()[string(h.phones[0].Pub)] {
			t.Error("the reconnected phone is offline, want it online")
		}
		ms := w.messages(2, 10)
		ms[1].Live = true
		for _, m := range ms {
			agent.post(h.phones[0], m)
		}
		again.WantMessages(h.agent, ms...)
	})
}

// The same for the agent, which has no push: its phones are not told either.
func TestSection7_AgentIsReplaced(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, old := w.namespaceWith(1)
		phone := h.phones[0].connect()
		old.WantOnline(h.phones[0])
		again := h.agent.connect()
		old.wantEnd(gateway.CloseReplaced)
		w.Sleep(10 * time.Minute)
		phone.wantNothing()
		again.wantNothing()
		if online := again.whoIsOnline(); len(online) != 2 {
			t.Errorf("%d are online, want 2", len(online))
		}
	})
}
