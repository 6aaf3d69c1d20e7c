package conformance

import (
	"bytes"
	"maps"
	"net/http"
	"slices"
	"testing"

	"blindpost/internal/test/skald/rawpeer"
	"blindpost/shared/dialect/skald/skaldpb"
)

// fieldNotes tests behaviour that the Skald specification does not state, but on which published clients rely.
// In each scenario h is a namespace, ph a phone and p its connection.
var fieldNotes = []scenario{
	{Name: "FieldNotes_ClientPairedAgainOnAgentAuth", Run: notesPaired},
	{Name: "FieldNotes_OrderOnConnect", Run: notesOrder},
	{Name: "FieldNotes_OrderOnConnectOfTheAgent", Run: notesOrderAgent},
	{Name: "FieldNotes_AuthorizeIsAllOrNothing", Run: section5Malformed},
	{Name: "FieldNotes_AuthorizeOkCounts", Run: section5Counts},
	{Name: "FieldNotes_PairingTTL", Run: section91TTL},
	{Name: "FieldNotes_PresenceRequestCountsAsMessage", Run: notesPresence,
		Own: &Settings{MessagesPerMinute: 6, ConnectionsPerIP: unlimited}},
	{Name: "FieldNotes_TextFrames", Run: notesText},
	{Name: "FieldNotes_RelayOnlyFramesAreIgnored", Run: notesRelayOnly},
	{Name: "FieldNotes_FramesOfTheOtherRole", Run: notesOtherRole},
	{Name: "FieldNotes_LiveFlagIsKept", Run: notesLiveFlag},
	{Name: "FieldNotes_Healthz", Run: notesHealthz, Needs: plainHTTP},
}

// ClientPaired comes again for every client still pending, after AuthOk, each
// time the agent authenticates, until it is authorised. The first list of a
// connection says nothing about the pending ones.
func notesPaired(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	member := h.phone(agent)
	pending := map[string]*phone{}
	for range 5 {
		ph := h.newPhone()
		h.pair(agent, ph)
		pending[string(ph.Pub)] = ph
	}
	agent.confirmByActivity()
	// Reconnect, expect a notice for each pending phone, and authorise one of them, until none is pending.
	for len(pending) > 0 {
		old := agent
		agent = h.dialAgent()
		old.wantClosed(closeReplaced)
		got := map[string]bool{}
		for range pending {
			f := agent.want("ClientPaired")
			ph := pending[string(f.GetClientPaired().GetClientEd25519Pub())]
			if ph == nil || got[string(ph.Pub)] || f.GetClientPaired().GetPlatform() != ph.Platform ||
				!bytes.Equal(f.GetClientPaired().GetClientX25519Pub(), ph.Exchange) {
				agent.failUnexpected("ClientPaired for each pending client", f)
			}
			got[string(ph.Pub)] = true
		}
		agent.wantNothing()
		for key, ph := range pending {
			h.authorize(agent, member, ph)
			delete(pending, key)
			break
		}
	}
	agent = h.dialAgent()
	agent.wantNothing()
}

// A phone gets AuthOk, then its stored messages, oldest first, then new traffic. That includes live
// and stored messages that are sent the moment it comes online.
func notesOrder(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	ph := h.phone(agent)
	for range 5 {
		ms := r.messages(100)
		for _, m := range ms {
			agent.send(m.To(ph.Pub))
		}
		agent.wantNothing()
		p := ph.dialSeen(agent)
		for i := range 20 {
			m := r.message("new %d", i)
			m.Live = i%2 == 0
			agent.send(m.To(ph.Pub))
			ms = append(ms, m)
		}
		p.WantMessages(h.agent, ms...)
		p.wantConfirmed()
		ph.leave(p, agent)
	}
}

func notesOrderAgent(t *testing.T, r *relay) {
	h, agent, ph, p := r.pairOnline(t)
	agent.confirmByActivity()
	agent.close()
	p.WantOffline(h.agent)
	ms := r.messages(100)
	for _, m := range ms {
		p.send(m.To(h.agent.Pub))
	}
	p.wantNothing()
	agent = h.dialAgent()
	p.WantOnline(h.agent)
	for i := range 20 {
		m := r.message("new %d", i)
		m.Live = i%2 == 0
		p.send(m.To(h.agent.Pub))
		ms = append(ms, m)
	}
	agent.WantMessages(ph, ms...)
	agent.wantNothing()
}

// PresenceRequest counts against the budget of messages, and messages against
// that of PresenceRequest.
func notesPresence(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	for range 3 {
		agent.send(rawpeer.PresenceRequest())
	}
	for range 3 {
		agent.send(r.message("nowhere").To(rawpeer.Random(32)))
	}
	_ = agent.post(rawpeer.PresenceRequest())
	for range 3 {
		if f := agent.want("PresenceList"); f.GetPresenceList() == nil {
			agent.failUnexpected("PresenceList", f)
		}
	}
	for range 3 {
		agent.WantError("not_found")
	}
	agent.WantError("rate_limited")
}

// Text frames are bad_request before authentication and ignored after it.
func notesText(t *testing.T, r *relay) {
	for _, text := range []string{"", "hello", `{"auth":{}}`, "\x12\x00"} {
		p := r.unauthenticated(t)
		p.sendText(text)
		p.wantRefusal("bad_request")
	}
	h, agent, ph, p := r.pairOnline(t)
	for _, text := range []string{"", "hello", `{"message":{}}`, "\x72\x00"} {
		agent.sendText(text)
		p.sendText(text)
	}
	agent.wantPresence(h.agent, ph.Identity)
	p.wantPresence(h.agent, ph.Identity)
}

// A frame that only the relay may send is ignored.
func notesRelayOnly(t *testing.T, r *relay) {
	h, agent, ph, p := r.pairOnline(t)
	frames := relayOnly(ph.Identity)
	for _, name := range slices.Sorted(maps.Keys(frames)) {
		agent.send(frames[name])
		p.send(frames[name])
	}
	agent.wantPresence(h.agent, ph.Identity)
	p.wantPresence(h.agent, ph.Identity)
}

// A frame for the other role is bad_request, and the connection stays.
func notesOtherRole(t *testing.T, r *relay) {
	h, agent, ph, p := r.pairOnline(t)
	pending := h.newPhone()
	h.pair(agent, pending)
	token := h.openWindow(agent)
	for _, f := range []*skaldpb.RelayFrame{
		rawpeer.Authorize(), rawpeer.Authorize(pending.Pub), rawpeer.PairingStart(h.newToken(), 300), rawpeer.PairingStop(),
	} {
		p.send(f)
		p.WantError("bad_request")
		p.wantNothing()
	}
	// None of them had an effect.
	pending.authenticate().wantRefusal("unauthorized")
	agent.wantPresence(h.agent, ph.Identity)
	another := h.newPhone()
	another.dialPairing(token).WantAuthOk(h.ns)
	agent.WantClientPaired(another)
}

// Messages are delivered with the live flag as it was sent.
func notesLiveFlag(t *testing.T, r *relay) {
	h, agent, ph, p := r.pairOnline(t)
	for _, live := range []bool{true, false, true, false} {
		m := r.message("live %v", live)
		m.Live = live
		agent.send(m.To(ph.Pub))
		p.WantMessages(h.agent, m)
	}
	p.wantConfirmed()
	ph.leave(p, agent)
	m := r.message("stored")
	agent.send(m.To(ph.Pub))
	agent.wantNothing()
	ph.dialSeen(agent).WantMessages(h.agent, m) // with live unset
}

func notesHealthz(t *testing.T, r *relay) {
	if status := r.get(t, "/healthz"); status != http.StatusOK {
		t.Errorf("GET /healthz = %d, want 200", status)
	}
}
