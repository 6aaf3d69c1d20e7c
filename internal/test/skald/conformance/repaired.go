package conformance

import (
	"testing"
	"time"

	"blindpost/internal/test/skald/rawpeer"
	"blindpost/shared/dialect/skald/skaldpb"
)

// repaired lists the scenarios in which an authorised client pairs again (is re-paired); see skald-notes.md.
var repaired = []scenario{
	{Name: "Repaired_IsPendingAgain", Run: repairedPending},
	{Name: "Repaired_WhatWaitedIsDropped", Run: repairedDropped},
	{Name: "Repaired_AgentThatWasAway", Run: repairedAway},
	{Name: "Repaired_IsToldUntilConfirmed", Run: repairedUntold},
	{Name: "Repaired_OldMessagesComeFirst", Run: repairedOrder},
}

// pairAgain presents the token of an open window.
func (ph *phone) pairAgain(token []byte) {
	ph.namespace.t.Helper()
	p := ph.dialPairing(token)
	p.WantAuthOk(ph.namespace.ns)
	p.close()
}

// wantReceipt returns when the relay knows that this peer has the notices that it has read on this
// connection.
func (p *peer) wantReceipt() {
	p.t.Helper()
	if p.r.KnowsDelivery {
		if err := p.await(waitTimeout, func() bool { return p.pings > 0 }); err != nil {
			p.t.Fatalf("%s wants a ping after the notice: %v", p.name, err)
		}
	} else {
		time.Sleep(confirmDelay)
	}
	p.wantNothing()
	p.wantNothing()
}

// wantPairedAgain takes ClientPaired, and OFFLINE of the client, in whatever order.
func (p *peer) wantPairedAgain(id *rawpeer.Identity) {
	p.t.Helper()
	paired := false
	offline := false
	for !paired || !offline {
		f := p.want("ClientPaired and OFFLINE of " + id.Name)
		event := f.GetPresenceEvent()
		switch {
		case !paired && string(f.GetClientPaired().GetClientEd25519Pub()) == string(id.Pub):
			paired = true
		case !offline && event.GetStatus() == skaldpb.Status_STATUS_OFFLINE && string(event.GetPubkey()) == string(id.Pub):
			offline = true
		default:
			p.failUnexpected("ClientPaired and OFFLINE of "+id.Name, f)
		}
	}
}

// A client that pairs again is disconnected, refused and unreachable until the next Authorize.
func repairedPending(t *testing.T, r *relay) {
	h, agent, ph, p := r.pairOnline(t)
	ph.pairAgain(h.openWindow(agent))
	agent.wantPairedAgain(ph.Identity)
	p.wantClosed()
	ph.authenticate().wantRefusal("unauthorized")
	for _, m := range []rawpeer.Content{r.message("stored"), r.liveMessage("live")} {
		agent.send(m.To(ph.Pub))
		agent.WantError("not_found")
	}
	agent.wantPresence(h.agent)
	agent.wantReceipt()
	h.authorize(agent, ph)
	p = ph.dialSeen(agent)
	m := r.message("there")
	back := r.message("back")
	agent.send(m.To(ph.Pub))
	p.WantMessages(h.agent, m)
	p.send(back.To(h.agent.Pub))
	agent.WantMessages(ph, back)
	agent.confirmByActivity()
	agent.close()
	h.dialAgent().wantPresence(h.agent, ph.Identity) // and no ClientPaired
}

// The client's stored messages are dropped, because they were sealed with counters that both ends now reset.
func repairedDropped(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	ph := h.newPhone()
	other := h.newPhone()
	h.pair(agent, ph)
	h.pair(agent, other)
	h.authorize(agent, ph, other)
	kept := r.messages(3)
	for _, m := range r.messages(5) {
		agent.send(m.To(ph.Pub))
	}
	for _, m := range kept {
		agent.send(m.To(other.Pub))
	}
	agent.wantNothing()
	h.pair(agent, ph)
	h.authorize(agent, ph, other)
	m := r.message("new times")
	agent.send(m.To(ph.Pub))
	p := ph.dialSeen(agent)
	p.WantMessages(h.agent, m)
	p.wantNothing()
	other.dialSeen(agent, p).WantMessages(h.agent, kept...)
}

// An agent that was away declares its list before it reads anything. That lets the client in,
// and the agent hears of the pairing nevertheless, once.
func repairedAway(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	ph := h.phone(agent)
	token := h.openWindow(agent)
	agent.confirmByActivity()
	agent.close()
	ph.pairAgain(token)
	ph.authenticate().wantRefusal("unauthorized")

	agent = h.r.dial(t, h.agent.Name)
	agent.Login(h.agent, h.agent.AsAgent())
	agent.send(rawpeer.Authorize(ph.Pub))
	agent.WantAuthOk(h.ns)
	agent.WantClientPaired(ph)
	agent.WantAuthorizeOk(1)
	agent.wantReceipt()
	agent.close()
	for range 2 {
		agent = h.dialAgent()
		agent.send(rawpeer.Authorize(ph.Pub))
		agent.WantAuthorizeOk(1)
		agent.wantNothing()
		agent.close()
	}
}

// Each connection of the agent gets ClientPaired until one confirms it. Other frames do not count
// as confirmation.
func repairedUntold(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	ph := h.phone(agent)
	token := h.openWindow(agent)
	agent.confirmByActivity()
	agent.drop()
	ph.pairAgain(token)
	for range 3 {
		agent = r.dial(t, h.agent.Name, dialOptions{ignoresPings: true})
		agent.Login(h.agent, h.agent.AsAgent())
		agent.send(rawpeer.Authorize(ph.Pub))
		agent.WantAuthOk(h.ns)
		agent.WantClientPaired(ph)
		agent.WantAuthorizeOk(1)
		agent.drop()
	}
	agent = h.dialAgent()
	agent.WantClientPaired(ph)
	agent.wantReceipt()
	agent.close()
	agent = h.dialAgent()
	agent.wantNothing()

	// A further pairing is announced anew, even if the client is still pending.
	for range 2 {
		token = h.openWindow(agent)
		agent.close()
		ph.pairAgain(token)
		agent = h.dialAgent()
		agent.WantClientPaired(ph)
		agent.wantReceipt()
		agent.close()
		agent = h.dialAgent()
		agent.wantNothing() // though it is pending
	}
}

// Messages that a client sent before it paired again come before ClientPaired, and what it sends
// afterwards comes behind: the two pairings have unrelated counters.
func repairedOrder(t *testing.T, r *relay) {
	h, agent, ph, p := r.pairOnline(t)
	token := h.openWindow(agent)
	agent.confirmByActivity()
	agent.close()
	p.WantOffline(h.agent)
	before := r.messages(3)
	after := r.messages(3)
	for _, m := range before {
		p.send(m.To(h.agent.Pub))
	}
	p.wantNothing()
	ph.pairAgain(token)
	p.wantClosed()

	agent = r.dial(t, h.agent.Name)
	agent.Login(h.agent, h.agent.AsAgent())
	agent.send(rawpeer.Authorize(ph.Pub))
	agent.WantAuthOk(h.ns)
	agent.WantMessages(ph, before...)
	agent.WantClientPaired(ph)
	agent.WantAuthorizeOk(1)
	p = ph.dialSeen(agent)
	for _, m := range after {
		p.send(m.To(h.agent.Pub))
	}
	agent.WantMessages(ph, after...)
}
