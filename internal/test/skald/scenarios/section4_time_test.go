package scenarios

import (
	"testing"
	"time"

	"github.com/gobwas/ws"

	"blindpost/shared/gateway"
)

// The challenge expires 30 s after it was sent, so an Auth 0.1 s earlier succeeds.
func TestSection4_ChallengeTimeout(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h := w.namespace()
		silent := h.agent.dial()
		late := h.agent.dial()
		onTime := h.agent.dial()
		dialed := time.Now()

		w.Sleep(29900 * time.Millisecond)
		onTime.Login(h.agent, h.agent.AsAgent())
		onTime.WantAuthOk(h.ns)
		silent.wantNothing()

		// An Auth exactly at the deadline is late, whether the relay handles its timer or the frame first.
		time.Sleep(100 * time.Millisecond)
		if err := late.trySend(h.agent.Answer(late.Nonce, h.agent.AsAgent())); err != nil {
			t.Log("closed before the frame was read: ", err)
		}
		late.wantRefusal("challenge_timeout")
		silent.wantRefusal("challenge_timeout")
		if d := silent.end().at.Sub(dialed); d != 30*time.Second {
			t.Errorf("the silent connection was closed after %v, want 30s", d)
		}

		w.Sleep(time.Hour)
		onTime.wantNothing()
	})
}

// Neither pings nor a partial frame extend the challenge timeout.
func TestSection4_ChallengeTimeoutIsNotPutOff(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h := w.namespace()
		p := h.agent.dial()
		w.Sleep(15 * time.Second)
		p.control(ws.OpPing, []byte("here I am"))
		w.Sleep(14 * time.Second)
		if _, err := p.nc.Write([]byte{0x82, 0xfe, 0x01}); err != nil {
			t.Fatal(err)
		}
		w.Sleep(999 * time.Millisecond)
		p.wantNothing()
		w.Sleep(time.Millisecond)
		p.wantRefusal("challenge_timeout")
	})
}

// A peer that does not answer the close either is cut off soon.
func TestSection4_TimedOutPeerIsCutOff(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		p := w.namespace().agent.dial()
		p.mode.Store(unresponsive)
		w.Sleep(40 * time.Second)
		p.wantRefusal("challenge_timeout")
		if err := p.put(ws.NewPingFrame(nil)); err == nil {
			t.Error("a write 10 s after the challenge timeout succeeded, want a closed connection")
		}
	})
}

// After AuthOk a pairing client closes. One that does not is closed 30 s later, whatever it sends,
// and its frames are refused meanwhile.
func TestSection4_PairingConnectionIsClosed(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(0)
		phone := h.phone()
		polite := h.member("polite phone")
		w.Sleep(10 * time.Second)
		p := phone.dialPairing(h.openWindow(agent, 0, 300))
		p.WantAuthOk(h.ns)
		paired := time.Now()
		agent.WantClientPaired(phone)

		w.Sleep(29 * time.Second)
		p.post(h.agent, w.message(10))
		p.WantError("bad_request")
		p.wantNothing()
		w.Sleep(time.Second)
		if at := p.wantEnd(gateway.CloseNormal).at; at.Sub(paired) != 30*time.Second {
			t.Errorf("the pairing connection was closed after %v, want 30s", at.Sub(paired))
		}

		q := polite.dialPairing(h.openWindow(agent, 0, 300))
		q.WantAuthOk(h.ns)
		q.close()
		agent.WantClientPaired(polite)
		w.Sleep(time.Minute)
		agent.wantNothing()
	})
}
