package conformance

import (
	"testing"

	"blindpost/internal/test/skald/rawpeer"
)

var section6 = []scenario{
	{Name: "Section6_1_BetweenAgentAndClient", Run: section61Both},
	{Name: "Section6_1_BetweenClients", Run: section61Clients},
	{Name: "Section6_1_ToOneself", Run: section61Self},
	{Name: "Section6_1_UnknownRecipient", Run: section61Unknown},
	{Name: "Section6_1_PendingRecipient", Run: section61Pending},
	{Name: "Section6_1_OtherNamespace", Run: section61Foreign},
	{Name: "Section6_1_BytesAreBytes", Run: section61Bytes},
	{Name: "Section6_2_SenderIsWhoAuthenticated", Run: section62From},
	{Name: "Section6_2_OrderOfOneSender", Run: section62Order},
	{Name: "Section6_2_MessageIsRepeated", Run: section62Again},
}

func section61Both(t *testing.T, r *relay) {
	h, agent, ph, p := r.pairOnline(t)
	down := r.message("down")
	up := r.message("up")
	agent.send(down.To(ph.Pub))
	p.WantMessages(h.agent, down)
	p.send(up.To(h.agent.Pub))
	agent.WantMessages(ph, up)
	agent.wantNothing()
	p.wantNothing()
}

// The recipient may be any member of the namespace: the agent, or an
// authorised client, whoever sends.
func section61Clients(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	both := h.phones(agent, 2)
	a := both[0].dialSeen(agent)
	stored := r.message("stored")
	live := r.liveMessage("live")
	a.send(stored.To(both[1].Pub))
	a.wantNothing()
	b := both[1].dialSeen(agent, a)
	b.WantMessages(both[0], stored)
	a.send(live.To(both[1].Pub))
	b.WantMessages(both[0], live)
	agent.wantNothing()
}

// The specification neither allows nor forbids that a member writes to itself. It gets its message
// back, or is refused; nothing else happens.
func section61Self(t *testing.T, r *relay) {
	h, agent, ph, p := r.pairOnline(t)
	for _, who := range []struct {
		peer *peer
		id   *rawpeer.Identity
	}{{agent, h.agent}, {p, ph.Identity}} {
		for _, m := range []rawpeer.Content{r.message("to myself"), r.liveMessage("to myself")} {
			who.peer.send(m.To(who.id.Pub))
			switch f := who.peer.want("an echo or an Error"); {
			case f.GetMessage() != nil:
				if string(f.GetMessage().GetPeer()) != string(who.id.Pub) {
					who.peer.failUnexpected("its own message", f)
				}
			case f.GetError() == nil:
				who.peer.failUnexpected("an echo or an Error", f)
			}
			who.peer.wantNothing()
		}
	}
	agent.wantPresence(h.agent, ph.Identity)
}

func section61Unknown(t *testing.T, r *relay) {
	h, agent, _, p := r.pairOnline(t)
	for _, sender := range []*peer{agent, p} {
		for _, m := range []rawpeer.Content{r.message("stored"), r.liveMessage("live")} {
			sender.send(m.To(rawpeer.Random(32)))
			sender.WantError("not_found")
			sender.send(m.To(make([]byte, 32)))
			sender.WantError("not_found")
			sender.send(m.To(h.ns)) // an id is no key
			sender.WantError("not_found")
		}
		sender.wantNothing()
	}
}

// A pending client cannot be a recipient, so its mailbox is empty when it is authorised.
func section61Pending(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	ph := h.newPhone()
	h.pair(agent, ph)
	for _, m := range []rawpeer.Content{r.message("stored"), r.liveMessage("live")} {
		agent.send(m.To(ph.Pub))
		agent.WantError("not_found")
	}
	h.authorize(agent, ph)
	ph.dialSeen(agent).wantNothing()
}

// The relay MUST verify that the recipient belongs to the same namespace.
func section61Foreign(t *testing.T, r *relay) {
	h, agent, ph, p := r.pairOnline(t)
	other, agent2, ph2, p2 := r.pairOnline(t)
	away := other.newPhone()
	other.pair(agent2, away)
	other.authorize(agent2, ph2, away)
	for _, sender := range []*peer{agent, p} {
		for _, key := range [][]byte{other.agent.Pub, ph2.Pub, away.Pub} {
			for _, m := range []rawpeer.Content{r.message("stored"), r.liveMessage("live")} {
				sender.send(m.To(key))
				sender.WantError("not_found")
			}
		}
	}
	agent2.wantNothing()
	p2.wantNothing()
	away.dialSeen(agent2, p2).wantNothing()
	agent.wantPresence(h.agent, ph.Identity)
}

// The relay neither reads nor alters nonce and ciphertext.
func section61Bytes(t *testing.T, r *relay) {
	h, agent, ph, p := r.pairOnline(t)
	all := make([]byte, 256)
	for i := range all {
		all[i] = byte(i)
	}
	for _, m := range []rawpeer.Content{
		{Ciphertext: all, Nonce: make([]byte, 12)},
		{Ciphertext: []byte{0}, Nonce: all[:12]},
		{Ciphertext: make([]byte, 4096), Nonce: all[244:]},
		{Ciphertext: []byte(`{"json":"or so"}`), Nonce: []byte("\xff\xfe\xc3\x28\x00\x0a\x0d\"\\'<>")},
		{Ciphertext: []byte("\xc3\x28 no UTF-8 \xf0\x28\x8c\x28"), Nonce: all[100:112]},
		{Ciphertext: rawpeer.Random(60_000), Nonce: rawpeer.Random(12)},
	} {
		for _, live := range []bool{true, false} {
			m.Live = live
			agent.send(m.To(ph.Pub))
			p.WantMessages(h.agent, m)
			p.send(m.To(h.agent.Pub))
			agent.WantMessages(ph, m)
		}
	}
	// The same by way of the mailbox.
	p.wantConfirmed()
	ph.leave(p, agent)
	m := rawpeer.Content{Ciphertext: all, Nonce: all[244:]}
	agent.send(m.To(ph.Pub))
	agent.wantNothing()
	ph.dialSeen(agent).WantMessages(h.agent, m)
}

// The relay writes the authenticated sender into the message. Whatever a sender
// puts there is the recipient, so a client cannot speak for another one.
func section62From(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	all := h.phones(agent, 2)
	a := all[0].dialSeen(agent)
	b := all[1].dialSeen(agent, a)
	for i, p := range []*peer{a, b, a, a, b} {
		m := r.message("message %d", i)
		p.send(m.To(h.agent.Pub))
		from := all[0]
		if p == b {
			from = all[1]
		}
		agent.WantMessages(from, m)
	}
	b.wantNothing()
}

// A message that is sent twice is delivered twice. Only the recipient can detect the duplicate, by
// the counter in the nonce, which the relay does not read.
func section62Again(t *testing.T, r *relay) {
	h, agent, ph, p := r.pairOnline(t)
	m := r.message("once more")
	agent.send(m.To(ph.Pub))
	agent.send(m.To(ph.Pub))
	p.WantMessages(h.agent, m, m)
	p.wantConfirmed()
	ph.leave(p, agent)
	agent.send(m.To(ph.Pub))
	agent.send(m.To(ph.Pub))
	p = ph.dialSeen(agent)
	p.WantMessages(h.agent, m, m)
	p.wantNothing()
	agent.wantNothing()
}

// Messages of one sender to one recipient arrive in the order sent, live and stored ones alike.
func section62Order(t *testing.T, r *relay) {
	h, agent, ph, p := r.pairOnline(t)
	var ms []rawpeer.Content
	for i := range 200 {
		m := r.message("message %d", i)
		m.Live = i%3 == 0
		ms = append(ms, m)
		agent.send(m.To(ph.Pub))
	}
	p.WantMessages(h.agent, ms...)
	p.wantNothing()
	agent.wantNothing()
}
