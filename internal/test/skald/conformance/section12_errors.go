package conformance

import (
	"testing"

	"blindpost/internal/test/skald/rawpeer"
	"blindpost/shared/dialect/skald/skaldpb"
)

// section12 provokes each error code of the specification in the simplest way; other causes are
// tested in their sections. [relay.faultOf] checks of every error that its code is known and its
// text leaks no secret.
var section12 = []scenario{
	{Name: "Section12_challenge_timeout", Own: &Settings{ChallengeTimeout: leeway},
		Run: func(t *testing.T, r *relay) { r.unauthenticated(t).wantRefusal("challenge_timeout") }},
	{Name: "Section12_invalid_signature", Run: func(t *testing.T, r *relay) {
		p := r.unauthenticated(t)
		auth := newIdentity(r, "agent").AsAgent()
		auth.Signature = rawpeer.Random(64)
		p.send(rawpeer.Auth(auth))
		p.wantRefusal("invalid_signature")
	}},
	{Name: "Section12_unauthorized", Run: func(t *testing.T, r *relay) {
		h := r.namespace(t)
		h.dialAgent()
		h.newPhone().authenticate().wantRefusal("unauthorized")
	}},
	{Name: "Section12_not_found", Run: func(t *testing.T, r *relay) {
		h := r.namespace(t)
		h.newPhone().authenticate().wantRefusal("not_found")
		agent := h.dialAgent()
		agent.send(r.message("nowhere").To(rawpeer.Random(32)))
		agent.WantError("not_found")
		agent.wantNothing() // not fatal
	}},
	{Name: "Section12_pairing_closed", Run: func(t *testing.T, r *relay) {
		h := r.namespace(t)
		h.dialAgent()
		h.newPhone().dialPairing(h.newToken()).wantRefusal("pairing_closed")
	}},
	{Name: "Section12_rate_limited", Own: &Settings{MessagesPerMinute: 5, ConnectionsPerIP: unlimited},
		Run: func(t *testing.T, r *relay) {
			agent := r.namespace(t).dialAgent()
			for range 5 {
				agent.wantNothing()
			}
			_ = agent.post(rawpeer.PresenceRequest())
			agent.WantError("rate_limited")
		}},
	{Name: "Section12_payload_too_large", Needs: carries(maxFrame + 1), Run: func(t *testing.T, r *relay) {
		p := r.unauthenticated(t)
		p.sendRaw(make([]byte, maxFrame+1))
		p.wantRefusal("payload_too_large")
	}},
	{Name: "Section12_queue_full", Own: &Settings{MailboxCap: 1}, Run: func(t *testing.T, r *relay) {
		h := r.namespace(t)
		agent := h.dialAgent()
		ph := h.phone(agent)
		m := r.message("first")
		agent.send(m.To(ph.Pub))
		agent.send(r.message("second").To(ph.Pub))
		agent.WantError("queue_full")
		agent.wantNothing() // not fatal
		ph.dialSeen(agent).WantMessages(h.agent, m)
	}},
	{Name: "Section12_bad_request", Run: func(t *testing.T, r *relay) {
		p := r.unauthenticated(t)
		p.send(rawpeer.Auth(&skaldpb.Auth{}))
		p.wantRefusal("bad_request")
	}},
}
