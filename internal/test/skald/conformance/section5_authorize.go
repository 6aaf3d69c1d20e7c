package conformance

import (
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"blindpost/internal/test/skald/rawpeer"
)

// section5 tests Authorize, with which the agent declares its complete list of clients (section 5 of the Skald
// specification). In each scenario h is a namespace, ph a phone and p its connection.
var section5 = []scenario{
	{Name: "Section5_ListReplacesList", Run: section5Replace},
	{Name: "Section5_PendingBecomesAuthorised", Run: section5Pending},
	{Name: "Section5_OkCountsClientsThatExist", Run: section5Counts},
	{Name: "Section5_ManyUnknownKeys", Run: section5Unknown},
	{Name: "Section5_TooManyKeys", Run: section5TooMany, Needs: carries(tooManyKeys * 35)},
	{Name: "Section5_LongList", Run: section5Long},
	{Name: "Section5_MalformedKeyChangesNothing", Run: section5Malformed},
	{Name: "Section5_RevokedConnectionIsClosed", Run: section5Closed},
	{Name: "Section5_RevokedQueueIsPurged", Run: section5Purged},
	{Name: "Section5_RevokedTokenIsForgotten", Run: section5Token, Needs: pushes},
	{Name: "Section5_RevokedClientIsRefused", Run: section5Refused},
	{Name: "Section5_RevokedMayPairAgain", Run: section5Again},
	{Name: "Section5_NobodyElseIsTouched", Run: section5Others},
}

// The list replaces the one before; it is not appended to it.
func section5Replace(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	all := h.phones(agent, 3)
	h.authorize(agent, all[0], all[2])
	all[1].authenticate().wantRefusal("unauthorized")
	all[0].dialSeen(agent)
	all[2].dialSeen(agent)
	// Repeating the list changes nothing.
	h.authorize(agent, all[0], all[2])
	agent.wantPresence(h.agent, all[0].Identity, all[2].Identity)
}

func section5Pending(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	first := h.newPhone()
	second := h.newPhone()
	h.pair(agent, first)
	h.pair(agent, second)
	h.authorize(agent, first)
	first.dialSeen(agent)
	second.authenticate().wantRefusal("unauthorized")
	h.authorize(agent, first, second)
	second.dialSeen(agent)
}

// AuthorizeOk counts only distinct keys that have paired in this namespace.
func section5Counts(t *testing.T, r *relay) {
	h := r.namespace(t)
	other := r.namespace(t)
	agent := h.dialAgent()
	elsewhere := other.dialAgent()
	ph := h.phone(agent)
	foreign := other.phone(elsewhere)
	nobody := h.newPhone()

	agent.send(rawpeer.Authorize(ph.Pub, nobody.Pub, foreign.Pub, h.agent.Pub))
	agent.WantAuthorizeOk(1)
	agent.send(rawpeer.Authorize(ph.Pub, ph.Pub, ph.Pub))
	agent.WantAuthorizeOk(1)
	agent.send(rawpeer.Authorize())
	agent.WantAuthorizeOk(0)
	nobody.authenticate().wantRefusal("unauthorized")
	(&phone{foreign.Identity, h}).authenticate().wantRefusal("unauthorized")
	elsewhere.wantNothing()
	foreign.dialSeen(elsewhere) // still a client of its own agent
}

// An Authorize may fill its frame with keys that were never paired.
func section5Unknown(t *testing.T, r *relay) {
	h, agent, ph, p := r.pairOnline(t)
	keys := [][]byte{ph.Pub}
	for range 1_900 {
		keys = append(keys, rawpeer.Random(32))
	}
	agent.send(rawpeer.Authorize(keys...))
	agent.WantAuthorizeOk(1)
	p.wantNothing()
	agent.send(rawpeer.Authorize(keys[1:]...))
	h.wantRevoked(agent, []*phone{ph}, 0)
	p.wantClosed()
	agent.wantPresence(h.agent)
}

// longList is a number of clients that does not fit into one transaction.
const longList = 130

// A list that changes many is in force for all of them when AuthorizeOk comes.
func section5Long(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	all := h.phones(agent, longList)
	m := r.message("waits")
	agent.send(m.To(all[longList-1].Pub))
	agent.wantNothing()
	h.authorize(agent, all[longList-2:]...) // revokes the others
	for _, ph := range all[:longList-2] {
		if ph.admitted() {
			t.Fatalf("%s is revoked, and let in", ph.Name)
		}
	}
	all[longList-1].dialSeen(agent).WantMessages(h.agent, m)
}

// tooManyKeys do not fit into a frame that is no live message.
const tooManyKeys = 10_000

// With too many keys, nothing changes.
func section5TooMany(t *testing.T, r *relay) {
	_, agent, ph, p := r.pairOnline(t)
	var keys [][]byte
	for range tooManyKeys {
		keys = append(keys, rawpeer.Random(32))
	}
	data, err := proto.Marshal(rawpeer.Authorize(keys...))
	if err != nil {
		t.Fatal(err)
	}
	agent.sendRaw(data)
	agent.WantError("payload_too_large")
	agent.wantStaysOrGoes()
	p.wantPresenceAbout(agent)
	ph.dial() // is still authorised
}

// One malformed key among good ones: bad_request, and nothing changes.
func section5Malformed(t *testing.T, r *relay) {
	for name, key := range map[string][]byte{
		"31 bytes": rawpeer.Random(31), "33 bytes": rawpeer.Random(33), "no bytes": {},
	} {
		t.Run(name, func(t *testing.T) {
			h := r.namespace(t)
			agent := h.dialAgent()
			member := h.phone(agent)
			p := member.dialSeen(agent)
			pending := h.newPhone()
			h.pair(agent, pending)
			// Would revoke one and admit the other, if it counted.
			agent.send(rawpeer.Authorize(pending.Pub, key))
			agent.WantError("bad_request")
			agent.wantStaysOrGoes()
			p.wantPresenceAbout(agent)
			pending.authenticate().wantRefusal("unauthorized")
			member.dial()
		})
	}
}

// Revocation (a): the relay MUST close the active connection.
func section5Closed(t *testing.T, r *relay) {
	h, agent, ph, p := r.pairOnline(t)
	h.revoke(agent, []*phone{ph})
	p.wantClosed()
	ph.authenticate().wantRefusal("unauthorized")
	agent.wantPresence(h.agent)
}

// Revocation (b): the relay MUST purge the queue. A client that is paired
// again begins with an empty one.
func section5Purged(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	ph := h.phone(agent)
	for _, m := range r.messages(10) {
		agent.send(m.To(ph.Pub))
	}
	agent.wantNothing()
	h.authorize(agent)
	h.pair(agent, ph)
	h.authorize(agent, ph)
	p := ph.dialSeen(agent)
	p.wantNothing()
	m := r.message("new times")
	agent.send(m.To(ph.Pub))
	p.WantMessages(h.agent, m)
}

// Revocation (c): the relay MUST forget the device token.
func section5Token(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	ph := h.phone(agent)
	h.authorize(agent)
	agent.send(r.message("never").To(ph.Pub))
	agent.WantError("not_found")

	// Back with no token of its own, it must not be woken by the old one.
	old := ph.Token
	ph.Token = ""
	h.pair(agent, ph)
	h.authorize(agent, ph)
	agent.send(r.message("quiet").To(ph.Pub))
	agent.wantNothing()

	// Once the push for a later message has arrived, a push for the first one would have arrived too.
	witness := h.newPhone()
	h.pair(agent, witness)
	h.authorize(agent, ph, witness)
	agent.send(r.message("loud").To(witness.Pub))
	eventually(t, "the witness's push", func() bool { return len(r.pushesTo(witness.Token)) == 1 })
	if n := len(r.pushesTo(old)); n > 0 {
		t.Errorf("%d pushes went to a token that was revoked", n)
	}
}

// A revoked client can neither receive, connect nor send.
func section5Refused(t *testing.T, r *relay) {
	h, agent, ph, p := r.pairOnline(t)
	h.revoke(agent, []*phone{ph})
	// What it still sends on its way out does not arrive.
	_ = p.post(r.message("last words").To(h.agent.Pub))
	p.wantClosed()
	for _, m := range []rawpeer.Content{r.message("stored"), r.liveMessage("live")} {
		agent.send(m.To(ph.Pub))
		agent.WantError("not_found")
	}
	ph.authenticate().wantRefusal("unauthorized")
	agent.wantNothing()
}

func section5Again(t *testing.T, r *relay) {
	h, agent, ph, p := r.pairOnline(t)
	for range 3 {
		h.revoke(agent, []*phone{ph})
		p.wantClosed()
		h.pair(agent, ph)
		ph.authenticate().wantRefusal("unauthorized")
		h.authorize(agent, ph)
		p = ph.dialSeen(agent)
		m := r.message("again")
		p.send(m.To(h.agent.Pub))
		agent.WantMessages(ph, m)
	}
}

// Revoking one leaves the connection and the queue of the others alone, and an
// agent's list says nothing about another namespace.
func section5Others(t *testing.T, r *relay) {
	h := r.namespace(t)
	other := r.namespace(t)
	agent := h.dialAgent()
	elsewhere := other.dialAgent()
	all := h.phones(agent, 3)
	foreign := other.phone(elsewhere)
	away := all[0]
	online := all[1]
	revoked := all[2]
	p := online.dialSeen(agent)
	f := foreign.dialSeen(elsewhere)
	ms := r.messages(5)
	for _, m := range ms {
		agent.send(m.To(away.Pub))
	}
	h.authorize(agent, away, online)
	p.wantNothing()
	f.wantNothing()
	elsewhere.wantNothing()
	revoked.authenticate().wantRefusal("unauthorized")
	q := away.dialSeen(agent, p)
	q.WantMessages(h.agent, ms...)
	q.wantNothing()
	if !slices.ContainsFunc(p.AskPresence(), func(key []byte) bool { return string(key) == string(away.Pub) }) {
		t.Error("the other phone is not on the list")
	}
}
