package conformance

import (
	"testing"
	"time"

	"blindpost/internal/test/skald/rawpeer"
)

var section11 = []scenario{
	{Name: "Section11_NamespaceSurvivesItsConnections", Run: section11Idle},
	{Name: "Section11_InactiveNamespaceIsDeleted", Run: section11Deleted,
		Own: &Settings{MessagesPerMinute: unlimited, ConnectionsPerIP: unlimited, NamespaceTTL: time.Second}},
}

// A namespace survives a time in which nobody is connected.
func section11Idle(t *testing.T, r *relay) {
	h, agent, ph, p := r.pairOnline(t)
	agent.close()
	p.WantOffline(h.agent)
	p.close()
	p = ph.dial()
	p.wantPresence(ph.Identity)
	agent = h.dialAgent()
	p.WantOnline(h.agent)
	m := r.message("resumed")
	agent.send(m.To(ph.Pub))
	p.WantMessages(h.agent, m)
}

// Without any connection for the TTL the namespace is gone: queues, tokens,
// the list. The agent gets the same id and no clients; devices must pair again.
// A connection keeps it, however old.
func section11Deleted(t *testing.T, r *relay) {
	_, agent, _, p := r.pairOnline(t) // this namespace stays connected, so it must survive
	h := r.namespace(t)
	leaving := h.dialAgent()
	both := h.phones(leaving, 2)
	pending := h.newPhone()
	h.pair(leaving, pending)
	token := h.openWindow(leaving)
	leaving.send(r.message("for nobody").To(both[0].Pub))
	leaving.wantNothing()
	leaving.close()

	// The TTL begins when the relay has handled the close. No peer can ask for that without
	// keeping the namespace alive.
	time.Sleep(leeway + time.Second + expirySlack)
	both[0].authenticate().wantRefusal("not_found")
	h.newPhone().dialPairing(token).wantRefusal("not_found")
	again := h.dialAgent()
	again.wantNothing() // no ClientPaired either
	again.send(rawpeer.Authorize(both[0].Pub, both[1].Pub))
	again.WantAuthorizeOk(0)
	both[0].authenticate().wantRefusal("unauthorized")
	h.newPhone().dialPairing(token).wantRefusal("pairing_closed")
	h.pair(again, both[0])
	h.authorize(again, both[0])
	both[0].dialSeen(again).wantNothing()

	agent.wantNothing()
	p.wantNothing()
}
