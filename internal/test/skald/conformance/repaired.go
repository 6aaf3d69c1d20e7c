package conformance

import (
	"testing"
	"time"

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
	p.wantAuthOk(ph.namespace.ns)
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
func (p *peer) wantPairedAgain(id *identity) {
	p.t.Helper()
	paired := false
	offline := false
	for !paired || !offline {
		f := p.want("ClientPaired and OFFLINE of " + id.name)
		event := f.GetPresenceEvent()
		switch {
		case !paired && string(f.GetClientPaired().GetClientEd25519Pub()) == string(id.key):
			paired = true
		case !offline && event.GetStatus() == skaldpb.Status_STATUS_OFFLINE && string(event.GetPubkey()) == string(id.key):
			offline = true
		default:
			p.failUnexpected("ClientPaired and OFFLINE of "+id.name, f)
		}
	}
}

// A client that pairs again is disconnected, refused and unreachable until the next Authorize.
func repairedPending(t *testing.T, r *relay) {
	h, agent, ph, p := r.pairOnline(t)
	ph.pairAgain(h.openWindow(agent))
	agent.wantPairedAgain(ph.identity)
	p.wantClosed()
	ph.authenticate().wantRefusal("unauthorized")
	for _, m := range []message{r.message("stored"), r.liveMessage("live")} {
		agent.send(m.to(ph.key))
		agent.wantError("not_found")
	}
	agent.wantPresence(h.agent)
	agent.wantReceipt()
	h.authorize(agent, ph)
	p = ph.dialSeen(agent)
	m := r.message("there")
	back := r.message("back")
	agent.send(m.to(ph.key))
	p.wantMessage(h.agent, m)
	p.send(back.to(h.agent.key))
	agent.wantMessage(ph.identity, back)
	agent.confirmByActivity()
	agent.close()
	h.dialAgent().wantPresence(h.agent, ph.identity) // and no ClientPaired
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
		agent.send(m.to(ph.key))
	}
	for _, m := range kept {
		agent.send(m.to(other.key))
	}
	agent.wantNothing()
	h.pair(agent, ph)
	h.authorize(agent, ph, other)
	m := r.message("new times")
	agent.send(m.to(ph.key))
	p := ph.dialSeen(agent)
	p.wantMessages(h.agent, m)
	p.wantNothing()
	other.dialSeen(agent, p).wantMessages(h.agent, kept...)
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

	agent = h.r.dial(t, h.agent.name)
	agent.login(h.agent, h.agent.authAgent())
	agent.send(frameAuthorize(ph.key))
	agent.wantAuthOk(h.ns)
	agent.wantClientPaired(ph.identity)
	agent.wantAuthorizeOk(1)
	agent.wantReceipt()
	agent.close()
	for range 2 {
		agent = h.dialAgent()
		agent.send(frameAuthorize(ph.key))
		agent.wantAuthorizeOk(1)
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
		agent = r.dial(t, h.agent.name, dialOptions{ignoresPings: true})
		agent.login(h.agent, h.agent.authAgent())
		agent.send(frameAuthorize(ph.key))
		agent.wantAuthOk(h.ns)
		agent.wantClientPaired(ph.identity)
		agent.wantAuthorizeOk(1)
		agent.drop()
	}
	agent = h.dialAgent()
	agent.wantClientPaired(ph.identity)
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
		agent.wantClientPaired(ph.identity)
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
	p.wantOffline(h.agent)
	before := r.messages(3)
	after := r.messages(3)
	for _, m := range before {
		p.send(m.to(h.agent.key))
	}
	p.wantNothing()
	ph.pairAgain(token)
	p.wantClosed()

	agent = r.dial(t, h.agent.name)
	agent.login(h.agent, h.agent.authAgent())
	agent.send(frameAuthorize(ph.key))
	agent.wantAuthOk(h.ns)
	agent.wantMessages(ph.identity, before...)
	agent.wantClientPaired(ph.identity)
	agent.wantAuthorizeOk(1)
	p = ph.dialSeen(agent)
	for _, m := range after {
		p.send(m.to(h.agent.key))
	}
	agent.wantMessages(ph.identity, after...)
}
