package conformance

import (
	"crypto/ed25519"
	"maps"
	"slices"
	"testing"
	"time"

	"blindpost/internal/test/skald/rawpeer"
	"blindpost/shared/dialect/skald/skaldpb"
)

var section4 = []scenario{
	{Name: "Section4_RelaySpeaksFirst", Run: section4First},
	{Name: "Section4_OnlyAuthBeforeAuthOk", Run: section4OnlyAuth},
	{Name: "Section4_ChallengeExpires", Run: section4Timeout,
		Own: &Settings{MessagesPerMinute: unlimited, ConnectionsPerIP: unlimited, ChallengeTimeout: leeway}},
	{Name: "Section4_SignatureBelongsToThisChallenge", Run: section4OtherChallenge},
	{Name: "Section4_SignatureCoversTheDomain", Run: section4Domain},
	{Name: "Section4_SignatureComesBeforeEverythingElse", Run: section4SignatureFirst},
	{Name: "Section4_SecondAuth", Run: section4SecondAuth},
}

// As soon as the WebSocket is open, the relay sends a Challenge: 32 bytes,
// unique per connection.
func section4First(t *testing.T, r *relay) {
	seen := map[string]bool{}
	for range 20 {
		p := r.unauthenticated(t) // sends nothing
		if seen[string(p.Nonce)] {
			t.Fatal("a challenge came twice")
		}
		seen[string(p.Nonce)] = true
		p.drop()
	}
}

// Until AuthOk the only frame accepted is Auth.
func section4OnlyAuth(t *testing.T, r *relay) {
	someone := newIdentity(r, "someone")
	frames := relayOnly(someone)
	frames["Authorize"] = rawpeer.Authorize(someone.Pub)
	frames["PairingStart"] = rawpeer.PairingStart(rawpeer.Random(32), 300)
	frames["PairingStop"] = rawpeer.PairingStop()
	frames["Message"] = r.message("too early").To(someone.Pub)
	frames["live Message"] = r.liveMessage("too early").To(someone.Pub)
	frames["PresenceRequest"] = rawpeer.PresenceRequest()
	for _, name := range slices.Sorted(maps.Keys(frames)) {
		t.Run(name, func(t *testing.T) {
			p := r.unauthenticated(t)
			p.send(frames[name])
			p.wantRefusal("bad_request")
		})
	}
}

// A connection that sends no Auth in time gets challenge_timeout and is closed. Authenticated ones stay.
func section4Timeout(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	since := time.Now()
	p := r.unauthenticated(t)
	p.wantRefusal("challenge_timeout")
	if took := time.Since(since); took < leeway-100*time.Millisecond {
		t.Errorf("the challenge expired after %v, want %v", took, leeway)
	}
	agent.wantNothing()
}

// A signature for the challenge of another connection is refused.
func section4OtherChallenge(t *testing.T, r *relay) {
	h := r.namespace(t)
	mine := r.unauthenticated(t)
	other := r.unauthenticated(t)
	auth := h.agent.AsAgent()
	auth.Signature = h.agent.Sign(other.Nonce)
	mine.send(rawpeer.Auth(auth))
	mine.wantRefusal("invalid_signature")

	other.Login(h.agent, h.agent.AsAgent())
	other.WantAuthOk(h.ns)
}

// What is signed is AUTH_DOMAIN, a zero byte, the nonce, and not less.
func section4Domain(t *testing.T, r *relay) {
	for name, text := range map[string]func(nonce []byte) []byte{
		"nonce alone":  func(nonce []byte) []byte { return nonce },
		"no zero byte": func(nonce []byte) []byte { return append([]byte(authDomain), nonce...) },
		"other domain": func(nonce []byte) []byte { return join("skald-pipe-auth-v1", nonce) },
		"hex nonce":    func(nonce []byte) []byte { return join(authDomain, []byte(hexOf(nonce))) },
	} {
		t.Run(name, func(t *testing.T) {
			id := newIdentity(r, "agent")
			p := r.unauthenticated(t)
			auth := id.AsAgent()
			auth.Signature = ed25519.Sign(id.Private, text(p.Nonce))
			p.send(rawpeer.Auth(auth))
			p.wantRefusal("invalid_signature")
		})
	}
}

// The relay MUST verify the signature before any other logic: a bad one reveals nothing else, and
// changes nothing.
func section4SignatureFirst(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	ph := h.newPhone()
	other := h.newPhone()
	h.pair(agent, ph)
	h.authorize(agent, ph)
	online := ph.dialSeen(agent)
	token := h.openWindow(agent)
	nowhere := rawpeer.Random(32)

	for name, auth := range map[string]*skaldpb.Auth{
		"agent that is online":     h.agent.AsAgent(),
		"agent unknown":            other.AsAgent(),
		"client that is online":    ph.AsClient(h.ns),
		"client unknown":           other.AsClient(h.ns),
		"client of no namespace":   ph.AsClient(nowhere),
		"pairing of no namespace":  other.AsPairing(nowhere, token),
		"pairing with wrong token": other.AsPairing(h.ns, nowhere),
		"pairing with right token": other.AsPairing(h.ns, token),
	} {
		t.Run(name, func(t *testing.T) {
			p := r.unauthenticated(t)
			auth.Signature = newIdentity(r, "forger").Sign(p.Nonce)
			p.send(rawpeer.Auth(auth))
			p.wantRefusal("invalid_signature")
		})
	}

	// Nobody was replaced, and the token still works.
	agent.wantNothing()
	online.wantNothing()
	p := other.dialPairing(token)
	p.WantAuthOk(h.ns)
	agent.WantClientPaired(other)
}

// A second Auth cannot change a connection's identity. The specification leaves open whether it
// closes the connection.
func section4SecondAuth(t *testing.T, r *relay) {
	h, agent, ph, p := r.pairOnline(t)
	p.Login(h.agent, h.agent.AsAgent())
	p.WantError("bad_request")
	if p.wantStaysOrGoes() {
		m := r.message("still me")
		p.send(m.To(h.agent.Pub))
		agent.WantMessages(ph, m)
		agent.wantNothing()
	}
}
