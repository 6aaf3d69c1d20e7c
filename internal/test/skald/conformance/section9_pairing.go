package conformance

import (
	"fmt"
	"testing"
	"time"

	"blindpost/internal/test/skald/rawpeer"
	"blindpost/shared/dialect/skald/skaldpb"
)

var section9 = []scenario{
	{Name: "Section9_1_TTLIsClamped", Run: section91TTL},
	{Name: "Section9_1_NewTokenReplacesOld", Run: section91Replaced},
	{Name: "Section9_1_StartIsRepeated", Run: section91Again},
	{Name: "Section9_1_WindowOutlivesTheConnection", Run: section91Away},
	{Name: "Section9_2_StopClosesTheWindow", Run: section92Stop},
	{Name: "Section9_3_WindowExpires", Run: section93Expired},
	{Name: "Section9_3_ConsumedStaysConsumed", Run: section93Consumed},
	{Name: "Section9_4_ClientPairedTellsKeysAndPlatform", Run: section94},
	{Name: "Section9_FromStartToEnd", Run: section9Whole},
}

func section91TTL(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	for _, c := range []struct{ asked, granted uint32 }{
		{0, 300}, {1, 1}, {2, 2}, {300, 300}, {600, 600}, {601, 600}, {86_400, 600}, {1 << 31, 600}, {4_294_967_295, 600},
	} {
		t.Run(fmt.Sprint(c.asked), func(t *testing.T) {
			token := h.newToken()
			agent.send(rawpeer.PairingStart(token, c.asked))
			agent.WantPairingReady(c.granted)
			if c.asked > 2 || c.asked == 0 {
				ph := h.newPhone()
				ph.dialPairing(token).WantAuthOk(h.ns) // no overflow: it is open
				agent.WantClientPaired(ph)
			}
		})
	}
}

// The new token replaces the previous one, which is dead at once.
func section91Replaced(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	old := h.openWindow(agent)
	token := h.openWindow(agent)
	ph := h.newPhone()
	ph.dialPairing(old).wantRefusal("pairing_closed")
	ph.dialPairing(token).WantAuthOk(h.ns)
	agent.WantClientPaired(ph)
	// The old token stays invalid after the new one is used.
	h.newPhone().dialPairing(old).wantRefusal("pairing_closed")
	agent.wantNothing()
}

// An agent that has not heard PairingReady sends PairingStart again, on the same connection or
// on its next. It is the same window: the token still works once.
func section91Again(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	token := h.openWindow(agent)
	agent.send(rawpeer.PairingStart(token, 300))
	agent.WantPairingReady(300)
	agent = h.dialAgent()
	agent.send(rawpeer.PairingStart(token, 300))
	agent.WantPairingReady(300)
	ph := h.newPhone()
	ph.dialPairing(token).WantAuthOk(h.ns)
	agent.WantClientPaired(ph)
	h.newPhone().dialPairing(token).wantRefusal("pairing_closed")
	agent.wantNothing()
}

// A window stays open for its TTL even if the agent disconnects. The agent learns of a pairing when
// it returns.
func section91Away(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	token := h.openWindow(agent)
	agent.close()
	ph := h.newPhone()
	ph.dialPairing(token).WantAuthOk(h.ns)
	agent = h.dialAgent()
	agent.WantClientPaired(ph)
	h.authorize(agent, ph)
	ph.dialSeen(agent)
}

func section92Stop(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	token := h.openWindow(agent)
	agent.send(rawpeer.PairingStop())
	agent.WantPairingStopOk()
	h.newPhone().dialPairing(token).wantRefusal("pairing_closed")
	// PairingStop without an open window succeeds.
	agent.send(rawpeer.PairingStop())
	agent.WantPairingStopOk()
	// A window can be opened again, with the same token if the agent insists.
	h.pair(agent, h.newPhone())
	agent.wantNothing()
}

// When the ttl is over, the window is closed.
func section93Expired(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	token := h.newToken()
	agent.send(rawpeer.PairingStart(token, 1))
	agent.WantPairingReady(1)
	time.Sleep(time.Second + expirySlack)
	h.newPhone().dialPairing(token).wantRefusal("pairing_closed")
	h.pair(agent, h.newPhone())
	agent.wantNothing()
}

// A consumed token stays consumed, stop or no stop.
func section93Consumed(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	token := h.openWindow(agent)
	ph := h.newPhone()
	ph.dialPairing(token).WantAuthOk(h.ns)
	agent.WantClientPaired(ph)
	agent.send(rawpeer.PairingStop())
	agent.WantPairingStopOk()
	h.newPhone().dialPairing(token).wantRefusal("pairing_closed")
	agent.wantNothing()
}

// ClientPaired carries what the client sent: both keys and the platform.
func section94(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	for _, platform := range []skaldpb.Platform{skaldpb.Platform_PLATFORM_IOS, skaldpb.Platform_PLATFORM_ANDROID} {
		ph := h.newPhone()
		ph.Platform = platform
		h.pair(agent, ph) // wants ClientPaired
	}
	agent.wantNothing()
}

// The diagram of section 9.
func section9Whole(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	token := h.newToken()
	agent.send(rawpeer.PairingStart(token, 300))
	agent.WantPairingReady(300)

	ph := h.newPhone()
	p := ph.dialPairing(token)
	p.WantAuthOk(h.ns)
	p.close()
	agent.WantClientPaired(ph)

	agent.send(rawpeer.Authorize(ph.Pub))
	agent.WantAuthorizeOk(1)
	agent.send(rawpeer.PairingStop())
	agent.WantPairingStopOk()

	p = ph.dialSeen(agent)
	hello := r.message("hello")
	p.send(hello.To(h.agent.Pub))
	agent.WantMessages(ph, hello)
	agent.wantPresence(h.agent, ph.Identity)
}
