package scenarios

import (
	"fmt"
	"testing"
	"time"

	"blindpost/internal/test/skald/rawpeer"
)

// The window stays open for as long as the agent asks for, within bounds, and to
// the very end.
func TestSection9_Window(t *testing.T) {
	for _, c := range []struct{ ttl, want uint32 }{
		{0, 300}, {1, 1}, {2, 2}, {300, 300}, {599, 599}, {600, 600}, {601, 600}, {1 << 31, 600}, {1<<32 - 1, 600},
	} {
		t.Run(fmt.Sprint("ttl ", c.ttl), func(t *testing.T) {
			inBubble(t, func(t *testing.T, w *world) {
				h, agent := w.namespaceWith(0)
				w.Sleep(1234 * time.Millisecond) // not at the beginning of a second
				open := time.Duration(c.want) * time.Second

				token := h.openWindow(agent, c.ttl, c.want)
				w.Sleep(open - time.Millisecond)
				last := h.phone()
				p := last.dialPairing(token)
				p.WantAuthOk(h.ns)
				p.close()
				agent.WantClientPaired(last)

				token = h.openWindow(agent, c.ttl, c.want)
				w.Sleep(open)
				h.phone().dialPairing(token).wantRefusal("pairing_closed")
				agent.wantNothing()
			})
		})
	}
}

// A token that was consumed stays consumed: for the same phone, for another, and
// after the window.
func TestSection9_ConsumedStaysConsumed(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(0)
		first := h.phone()
		second := h.phone()
		token := h.openWindow(agent, 300, 300)
		p := first.dialPairing(token)
		p.WantAuthOk(h.ns)
		p.close()
		agent.WantClientPaired(first)
		for _, wait := range []time.Duration{0, time.Second, 298 * time.Second, 2 * time.Second, time.Hour} {
			w.Sleep(wait)
			first.dialPairing(token).wantRefusal("pairing_closed")
			second.dialPairing(token).wantRefusal("pairing_closed")
		}
		// The same token in a new window is a new token.
		agent.send(rawpeer.PairingStart(token, 10))
		if agent.want("PairingReady").GetPairingReady() == nil {
			t.Fatal("PairingStart with a used token was refused, want PairingReady")
		}
		p = second.dialPairing(token)
		p.WantAuthOk(h.ns)
		agent.WantClientPaired(second)
	})
}

// PairingStop closes the window; a new PairingStart replaces it, token and time.
func TestSection9_StopAndReplace(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(0)
		stop := func() {
			t.Helper()
			agent.send(rawpeer.PairingStop())
			agent.WantPairingStopOk()
		}
		token := h.openWindow(agent, 300, 300)
		w.Sleep(time.Second)
		stop()
		h.phone().dialPairing(token).wantRefusal("pairing_closed")
		stop() // succeeds even without an open window

		old := h.openWindow(agent, 600, 600)
		w.Sleep(10 * time.Second)
		token = h.openWindow(agent, 20, 20)
		h.phone().dialPairing(old).wantRefusal("pairing_closed")
		w.Sleep(19 * time.Second)
		phone := h.phone()
		phone.dialPairing(token).WantAuthOk(h.ns)
		agent.WantClientPaired(phone)
		w.Sleep(time.Second) // the end of the second window is not that of the first
		h.phone().dialPairing(token).wantRefusal("pairing_closed")
		h.phone().dialPairing(old).wantRefusal("pairing_closed")
		w.Sleep(time.Minute)
		agent.wantNothing()
	})
}

// The window is the agent's and outlives its connection, and a restart.
func TestSection9_WindowOutlivesTheConnection(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(0)
		token := h.openWindow(agent, 300, 300)
		agent.close()
		w.Sleep(100 * time.Second)
		w.Restart()
		w.Sleep(100 * time.Second)
		phone := h.phone()
		phone.dialPairing(token).WantAuthOk(h.ns)
		w.Sleep(99 * time.Second)
		agent = h.agent.connect()
		agent.WantClientPaired(phone)
		agent.wantNothing()
	})
}
