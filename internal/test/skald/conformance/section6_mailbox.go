package conformance

import (
	"testing"
	"time"

	"blindpost/internal/test/skald/rawpeer"
)

// section6Mailbox tests the storing of messages for offline recipients (section 6.3 of the Skald
// specification). wantNothing makes a round trip, which shows that earlier frames were handled and that
// nothing else has arrived.
var section6Mailbox = []scenario{
	{Name: "Section6_3_StoredForClientInOrder", Run: section63Client},
	{Name: "Section6_3_StoredForAgentInOrder", Run: section63Agent},
	{Name: "Section6_3_OneQueueForAllSenders", Run: section63Senders},
	{Name: "Section6_3_DeliveredIsDeleted", Run: section63Deleted},
	{Name: "Section6_3_UnconfirmedComesAgain", Run: section63Unconfirmed},
	{Name: "Section6_3_SleepingAndWaking", Run: section63Again},
	{Name: "Section6_3_QueueTTL", Run: section63TTL,
		Own: &Settings{MessagesPerMinute: unlimited, ConnectionsPerIP: unlimited, QueueTTL: leeway}},
	{Name: "Section6_3_EachHasItsOwnQueue", Run: section63Own},
}

func section63Client(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	ph := h.phone(agent)
	ms := r.messages(50)
	for _, m := range ms {
		agent.send(m.To(ph.Pub))
	}
	agent.wantNothing() // a stored message gets no answer
	p := ph.dialSeen(agent)
	p.WantMessages(h.agent, ms...)
	p.wantNothing()
}

// The agent has a mailbox as well.
func section63Agent(t *testing.T, r *relay) {
	h, agent, ph, p := r.pairOnline(t)
	agent.confirmByActivity()
	agent.close()
	p.WantOffline(h.agent)
	ms := r.messages(50)
	for _, m := range ms {
		p.send(m.To(h.agent.Pub))
	}
	p.wantNothing()
	agent = h.dialAgent()
	agent.WantMessages(ph, ms...)
	agent.wantNothing()
	p.WantOnline(h.agent)
}

// The queue is one per recipient and FIFO, whoever the senders are.
func section63Senders(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	all := h.phones(agent, 3)
	a := all[0].dialSeen(agent)
	b := all[1].dialSeen(agent, a)
	senders := []*peer{agent, a, b}
	ids := []*rawpeer.Identity{h.agent, all[0].Identity, all[1].Identity}
	ms := r.messages(30)
	for i, m := range ms {
		senders[i%3].send(m.To(all[2].Pub))
		senders[i%3].wantNothing() // so that the next one is sent after it
	}
	p := all[2].dialSeen(senders...)
	for i, m := range ms {
		p.WantMessages(ids[i%3], m)
	}
	p.wantNothing()
}

// What was delivered does not come a second time.
func section63Deleted(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	ph := h.phone(agent)
	ms := r.messages(5)
	for _, m := range ms[:3] {
		agent.send(m.To(ph.Pub))
	}
	p := ph.dialSeen(agent)
	p.WantMessages(h.agent, ms[:3]...) // from the queue
	for _, m := range ms[3:] {
		agent.send(m.To(ph.Pub))
	}
	p.WantMessages(h.agent, ms[3:]...) // directly
	p.wantConfirmed()
	p.drop()
	ph.dial().wantNothing()
}

// A message counts as delivered when the peer has answered a ping sent after it; on a front without
// pings, when it has sent a frame some time after it. Unconfirmed messages are delivered again.
func section63Unconfirmed(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	ph := h.phone(agent)
	queued := r.messages(3)
	straight := r.messages(3)
	for _, m := range queued {
		agent.send(m.To(ph.Pub))
	}
	agent.wantNothing()
	p := ph.dial(dialOptions{ignoresPings: true})
	agent.WantOnline(ph)
	p.WantMessages(h.agent, queued...)
	for _, m := range straight {
		agent.send(m.To(ph.Pub))
	}
	p.WantMessages(h.agent, straight...)
	if r.KnowsDelivery {
		p.wantNothing() // a frame does not count as a pong
	}
	p.drop()

	p = ph.dial()
	p.WantMessages(h.agent, queued...)
	p.WantMessages(h.agent, straight...)
	p.wantConfirmed()
	p.drop()
	ph.dial().wantNothing()
}

// A phone that comes and goes gets each message once and all in order.
func section63Again(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	ph := h.phone(agent)
	for round := range 10 {
		asleep := r.messages(round)
		awake := r.messages(3)
		for _, m := range asleep {
			agent.send(m.To(ph.Pub))
		}
		agent.wantNothing()
		p := ph.dialSeen(agent)
		p.WantMessages(h.agent, asleep...)
		for _, m := range awake {
			agent.send(m.To(ph.Pub))
		}
		p.WantMessages(h.agent, awake...)
		p.wantConfirmed()
		ph.leave(p, agent)
	}
}

// Beyond the TTL a message is dropped silently, and the ones after it are not.
func section63TTL(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	ph := h.phone(agent)
	for _, m := range r.messages(3) {
		agent.send(m.To(ph.Pub))
	}
	agent.wantNothing()
	time.Sleep(leeway + expirySlack)
	fresh := r.messages(3)
	for _, m := range fresh {
		agent.send(m.To(ph.Pub))
	}
	agent.wantNothing()
	p := ph.dialSeen(agent)
	p.WantMessages(h.agent, fresh...)
	p.wantNothing()
}

// Queues of several recipients do not mix.
func section63Own(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	all := h.phones(agent, 3)
	ms := r.messages(30)
	for i, m := range ms {
		agent.send(m.To(all[i%3].Pub))
	}
	agent.wantNothing()
	var online []*peer
	for i, ph := range all {
		p := ph.dialSeen(append(online, agent)...)
		for j := i; j < len(ms); j += 3 {
			p.WantMessages(h.agent, ms[j])
		}
		p.wantNothing()
		online = append(online, p)
	}
}
