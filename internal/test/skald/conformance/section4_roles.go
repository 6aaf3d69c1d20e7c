package conformance

import (
	"testing"

	"github.com/coder/websocket"

	"blindpost/internal/test/skald/rawpeer"
)

// closeReplaced is the close code of a connection that a newer one has replaced.
const closeReplaced websocket.StatusCode = 4001

// section4Roles tests sections 4.1 to 4.3 of the Skald specification: authentication as an agent, as a pairing
// phone and as an authorised phone. In each scenario h is a namespace, ph a phone and p its connection.
var section4Roles = []scenario{
	{Name: "Section4_1_NamespaceIsMadeByTheAgent", Run: section41Namespace},
	{Name: "Section4_1_OneAgentConnection", Run: section41Replaced},
	{Name: "Section4_2_NoNamespace", Run: section42NoNamespace},
	{Name: "Section4_2_NoWindow", Run: section42NoWindow},
	{Name: "Section4_2_WrongToken", Run: section42WrongToken},
	{Name: "Section4_2_TokenOfAnotherNamespace", Run: section42OtherNamespace},
	{Name: "Section4_2_TokenIsConsumed", Run: section42Consumed},
	{Name: "Section4_2_PairedIsPending", Run: section42Pending},
	{Name: "Section4_2_PairingConnectionHasNoRights", Run: section42NoRights},
	{Name: "Section4_3_NoNamespace", Run: section43NoNamespace},
	{Name: "Section4_3_Unauthorized", Run: section43Unauthorized},
	{Name: "Section4_3_OneConnectionPerClient", Run: section43Replaced},
	{Name: "Section4_3_AgentNeedNotBeThere", Run: section43AgentAway},
}

// The first Auth of an agent creates the namespace; its id is the hash of the
// key, and it is the same the next time.
func section41Namespace(t *testing.T, r *relay) {
	h := r.namespace(t)
	ph := h.newPhone()
	ph.authenticate().wantRefusal("not_found")
	agent := h.dialAgent() // wants AuthOk with the id
	ph.authenticate().wantRefusal("unauthorized")
	agent.close()
	h.dialAgent().wantPresence(h.agent)
}

// A second agent connection closes the first, and nobody's presence changes.
func section41Replaced(t *testing.T, r *relay) {
	h, old, ph, p := r.pairOnline(t)
	old.confirmByActivity()
	for range 3 {
		agent := h.dialAgent()
		old.wantClosed(closeReplaced)
		p.wantNothing()
		m := r.message("to the new one")
		p.send(m.To(h.agent.Pub))
		agent.WantMessages(ph, m)
		agent.wantPresence(h.agent, ph.Identity)
		agent.confirmByActivity()
		old = agent
	}
	p.wantNothing()
}

func section42NoNamespace(t *testing.T, r *relay) {
	h := r.namespace(t) // never dialled
	h.newPhone().dialPairing(h.newToken()).wantRefusal("not_found")
}

func section42NoWindow(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	h.newPhone().dialPairing(h.newToken()).wantRefusal("pairing_closed")
	agent.wantNothing()
}

// A wrong token is refused and does not use up the right one.
func section42WrongToken(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	token := h.openWindow(agent)
	ph := h.newPhone()
	for i := range 32 {
		wrong := append([]byte(nil), token...)
		wrong[i] ^= 0x80
		ph.dialPairing(wrong).wantRefusal("pairing_closed")
	}
	agent.wantNothing()
	ph.dialPairing(token).WantAuthOk(h.ns)
	agent.WantClientPaired(ph)
}

func section42OtherNamespace(t *testing.T, r *relay) {
	h := r.namespace(t)
	other := r.namespace(t)
	agent := h.dialAgent()
	otherAgent := other.dialAgent()
	h.openWindow(agent)
	token := other.openWindow(otherAgent)
	h.newPhone().dialPairing(token).wantRefusal("pairing_closed")
	agent.wantNothing()
	otherAgent.wantNothing()
}

// The token is single-use, also for the phone that used it.
func section42Consumed(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	token := h.openWindow(agent)
	first := h.newPhone()
	second := h.newPhone()
	first.dialPairing(token).WantAuthOk(h.ns)
	agent.WantClientPaired(first)
	second.dialPairing(token).wantRefusal("pairing_closed")
	first.dialPairing(token).wantRefusal("pairing_closed")
	agent.wantNothing()
}

// A paired client is pending: it is not authorised before the agent says so.
func section42Pending(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	ph := h.newPhone()
	h.pair(agent, ph)
	ph.authenticate().wantRefusal("unauthorized")
	agent.wantPresence(h.agent)
	h.authorize(agent, ph)
	p := ph.dialSeen(agent)
	p.wantNothing()
}

// The pairing client closes after AuthOk. One that stays connected has no rights: it can send
// nothing to anybody and is not told who is there.
func section42NoRights(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	member := h.phone(agent)
	p := member.dialSeen(agent)

	intruder := h.newPhone()
	pairing := intruder.dialPairing(h.openWindow(agent))
	pairing.WantAuthOk(h.ns)
	agent.WantClientPaired(intruder)
	_ = pairing.post(r.message("let me in").To(h.agent.Pub))
	_ = pairing.post(r.liveMessage("let me in").To(member.Pub))
	_ = pairing.post(rawpeer.Authorize(intruder.Pub, member.Pub))
	_ = pairing.post(rawpeer.PresenceRequest())
	for range 4 { // at most one answer to each
		e, err := pairing.next(waitTimeout)
		if err != nil {
			t.Fatal("the pairing connection is neither answered nor closed")
		}
		if e.end != nil {
			break
		}
		if e.frame.GetError() == nil {
			pairing.failUnexpected("an Error or the end", e.frame)
		}
	}
	agent.wantNothing()
	p.wantNothing()
	intruder.authenticate().wantRefusal("unauthorized")
}

func section43NoNamespace(t *testing.T, r *relay) {
	r.namespace(t).newPhone().authenticate().wantRefusal("not_found")
}

func section43Unauthorized(t *testing.T, r *relay) {
	h := r.namespace(t)
	other := r.namespace(t)
	agent := h.dialAgent()
	elsewhere := other.dialAgent()
	h.newPhone().authenticate().wantRefusal("unauthorized") // never paired

	ph := h.phone(agent)
	guest := &phone{ph.Identity, other}
	guest.authenticate().wantRefusal("unauthorized") // paired with somebody else

	// Nor is the agent's key a client's.
	agentAsClient := &phone{h.agent, h}
	agentAsClient.authenticate().wantRefusal("unauthorized")
	agent.wantNothing()
	elsewhere.wantNothing()
}

// A second connection of a client closes the first, and presence does not change.
func section43Replaced(t *testing.T, r *relay) {
	h, agent, ph, old := r.pairOnline(t)
	for range 3 {
		p := ph.dial()
		old.wantClosed(closeReplaced)
		agent.wantNothing()
		m := r.message("to the new one")
		agent.send(m.To(ph.Pub))
		p.WantMessages(h.agent, m)
		p.wantPresence(h.agent, ph.Identity)
		p.confirmByActivity()
		old = p
	}
	ph.leave(old, agent)
	agent.wantPresence(h.agent)
}

// An authorised client gets in while the agent is away.
func section43AgentAway(t *testing.T, r *relay) {
	h, agent, ph, p := r.pairOnline(t)
	agent.close()
	p.WantOffline(h.agent)
	p.close()
	ph.dial().wantPresence(ph.Identity)
}
