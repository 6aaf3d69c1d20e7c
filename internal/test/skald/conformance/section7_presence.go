package conformance

import (
	"testing"

	"blindpost/internal/test/skald/rawpeer"
)

var section7 = []scenario{
	{Name: "Section7_SnapshotIncludesTheRequester", Run: section7Snapshot},
	{Name: "Section7_ComingAndGoingIsToldToAllOthers", Run: section7Events},
	{Name: "Section7_BrokenConnectionIsGoing", Run: section7Broken},
	{Name: "Section7_OnlyWithinTheNamespace", Run: section7Scope},
	{Name: "Section7_AgentMayAsk", Run: section7Agent},
	{Name: "Section7_RefusedPeersAreNotPresent", Run: section7Refused},
}

func section7Snapshot(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	all := h.phones(agent, 3)
	a := all[0].dialSeen(agent)
	a.wantPresence(h.agent, all[0].Identity)
	b := all[1].dialSeen(agent, a)
	a.wantPresence(h.agent, all[0].Identity, all[1].Identity)
	b.wantPresence(h.agent, all[0].Identity, all[1].Identity)
	all[0].leave(a, agent, b)
	b.wantPresence(h.agent, all[1].Identity)
	agent.close()
	b.WantOffline(h.agent)
	b.wantPresence(all[1].Identity)
}

// A presence event goes to all connected members except the one that it is about.
func section7Events(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	agent.wantNothing()
	all := h.phones(agent, 4)
	var online []*peer
	for _, ph := range all {
		p := ph.dialSeen(append(online, agent)...)
		p.wantNothing() // not even about those who were there before
		online = append(online, p)
	}
	agent.confirmByActivity()
	agent.close()
	for _, p := range online {
		p.WantOffline(h.agent)
	}
	agent = h.dialAgent()
	for _, p := range online {
		p.WantOnline(h.agent)
	}
	agent.wantNothing()
	for i, ph := range all {
		ph.leave(online[i], append(online[i+1:], agent)...)
	}
	agent.wantPresence(h.agent)
}

// A connection that breaks without a close frame causes OFFLINE too.
func section7Broken(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	ph := h.phone(agent)
	for range 3 {
		proxy := r.proxy(t)
		ph.dial(dialOptions{through: proxy})
		agent.WantOnline(ph)
		proxy.Cut()
		agent.WantOffline(ph)
	}
	agent.wantPresence(h.agent)
}

func section7Scope(t *testing.T, r *relay) {
	h, agent, ph, p := r.pairOnline(t)
	other, agent2, ph2, p2 := r.pairOnline(t)
	agent.wantPresence(h.agent, ph.Identity)
	p2.wantPresence(other.agent, ph2.Identity)
	ph.leave(p, agent)
	agent2.wantNothing()
	p2.wantNothing()
	agent.wantNothing()
}

// Section 13 lists PresenceRequest under the clients; section 7 gives it to
// whoever asks, and agents do ask.
func section7Agent(t *testing.T, r *relay) {
	h, agent, ph, _ := r.pairOnline(t)
	agent.wantPresence(h.agent, ph.Identity)
}

// A refused connection causes no presence event.
func section7Refused(t *testing.T, r *relay) {
	h, agent, ph, p := r.pairOnline(t)
	h.newPhone().authenticate().wantRefusal("unauthorized")
	r.unauthenticated(t).drop()
	q := r.unauthenticated(t)
	auth := ph.AsClient(h.ns)
	auth.Signature = rawpeer.Random(64)
	q.send(rawpeer.Auth(auth))
	q.wantRefusal("invalid_signature")
	pending := h.newPhone()
	h.pair(agent, pending)
	p.wantPresence(h.agent, ph.Identity)
	agent.wantPresence(h.agent, ph.Identity)
}
