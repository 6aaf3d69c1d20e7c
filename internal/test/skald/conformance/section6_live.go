package conformance

import "testing"

// section6Live tests live messages, which the relay forwards to a connected recipient but never stores
// (sections 6.4 and 6.5 of the Skald specification). In each scenario h is a namespace, ph a phone and p its
// connection.
var section6Live = []scenario{
	{Name: "Section6_4_LiveIsRoutedToWhoIsThere", Run: section64Routed},
	{Name: "Section6_4_LiveFailsForWhoIsNot", Run: section64Offline},
	{Name: "Section6_4_LiveIsNeverQueued", Run: section64NotQueued},
	{Name: "Section6_4_LiveIgnoresAFullQueue", Run: section64FullQueue},
	{Name: "Section6_5_PullAndNotification", Run: section65},
}

func section64Routed(t *testing.T, r *relay) {
	h, agent, ph, p := r.pairOnline(t)
	for i := range 20 {
		down := r.liveMessage("down %d", i)
		up := r.liveMessage("up %d", i)
		agent.send(down.To(ph.Pub))
		p.WantMessages(h.agent, down)
		p.send(up.To(h.agent.Pub))
		agent.WantMessages(ph, up)
	}
}

// PeerOffline names the recipient, once for each message.
func section64Offline(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	all := h.phones(agent, 2)
	away := all[0]
	ph := all[1]
	agent.send(r.liveMessage("never connected").To(away.Pub))
	agent.WantPeerOffline(away)
	for i := range 3 {
		agent.send(r.liveMessage("message %d", i).To(away.Pub))
	}
	for range 3 {
		agent.WantPeerOffline(away)
	}
	// The agent may be away as well.
	p := ph.dialSeen(agent)
	agent.close()
	p.WantOffline(h.agent)
	p.send(r.liveMessage("to the agent").To(h.agent.Pub))
	p.WantPeerOffline(h.agent)
	p.wantNothing()
}

func section64NotQueued(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	ph := h.phone(agent)
	stored := r.message("stored")
	agent.send(r.liveMessage("before").To(ph.Pub))
	agent.WantPeerOffline(ph)
	agent.send(stored.To(ph.Pub))
	agent.send(r.liveMessage("after").To(ph.Pub))
	agent.WantPeerOffline(ph)
	p := ph.dialSeen(agent)
	p.WantMessages(h.agent, stored)
	p.wantNothing()
}

// The queue of somebody who is away does not concern the live channel, nor is
// its cap used up by live messages.
func section64FullQueue(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	ph := h.phone(agent)
	for range 20 {
		agent.send(r.liveMessage("no").To(ph.Pub))
		agent.WantPeerOffline(ph)
	}
	ms := r.messages(200)
	for _, m := range ms {
		agent.send(m.To(ph.Pub))
	}
	agent.wantNothing()
	agent.send(r.message("one too many").To(ph.Pub))
	agent.WantError("queue_full")
	agent.send(r.liveMessage("no").To(ph.Pub))
	agent.WantPeerOffline(ph)
	p := ph.dialSeen(agent)
	live := r.liveMessage("yes")
	agent.send(live.To(ph.Pub))
	p.WantMessages(h.agent, ms...)
	p.WantMessages(h.agent, live)
	p.wantNothing()
}

// The table of section 6.5 as one scenario: a phone wakes up, gets what waited for
// it, pulls the state, and later hears of something new.
func section65(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	ph := h.phone(agent)
	approval := r.message("approval")
	agent.send(approval.To(ph.Pub))
	agent.wantNothing()

	p := ph.dialSeen(agent)
	p.WantMessages(h.agent, approval)
	pull := r.liveMessage("inbox_request")
	p.send(pull.To(h.agent.Pub))
	agent.WantMessages(ph, pull)
	state := r.liveMessage("inbox_update")
	agent.send(state.To(ph.Pub))
	p.WantMessages(h.agent, state)

	agent.confirmByActivity()
	agent.close()
	p.WantOffline(h.agent)
	p.send(pull.To(h.agent.Pub))
	p.WantPeerOffline(h.agent)
	agent = h.dialAgent()
	p.WantOnline(h.agent) // try again on the next ONLINE
	p.send(pull.To(h.agent.Pub))
	agent.WantMessages(ph, pull)
}
