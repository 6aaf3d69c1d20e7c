package conformance

import (
	"testing"

	"blindpost/internal/test/skald/rawpeer"
	"blindpost/shared/dialect/skald/skaldpb"
)

var section4Forged = []scenario{
	{Name: "Section4_SmallOrderKeysAreRefused", Run: section4SmallOrder},
	{Name: "Section4_SignaturesAreCanonical", Run: section4Canonical},
}

// Public keys of small order are refused, in each encoding and role, with
// signatures that a lenient verifier accepts.
func section4SmallOrder(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	token := h.openWindow(agent)
	for _, point := range smallOrder {
		id := &rawpeer.Identity{Name: point.name, Pub: unhex(point.key), Exchange: rawpeer.Random(32),
			Token: "device", Platform: skaldpb.Platform_PLATFORM_IOS}
		for role, auth := range map[string]*skaldpb.Auth{
			"agent":   id.AsAgent(),
			"client":  id.AsClient(h.ns),
			"pairing": id.AsPairing(h.ns, token),
		} {
			t.Run(role+" of "+point.name, func(t *testing.T) {
				p := r.unauthenticated(t)
				auth.Signature = forge(t, id.Pub, rawpeer.ChallengeText(p.Nonce))
				p.send(rawpeer.Auth(auth))
				p.wantRefusal("invalid_signature")
			})
		}
	}
	agent.wantNothing()
}

// Signatures have one encoding.
func section4Canonical(t *testing.T, r *relay) {
	for name, sign := range map[string]func(*rawpeer.Identity, []byte) []byte{
		"S beyond the order": func(id *rawpeer.Identity, nonce []byte) []byte { return nonCanonicalS(id.Sign(nonce)) },
		"R not reduced": func(id *rawpeer.Identity, nonce []byte) []byte {
			return nonCanonicalR(id, rawpeer.ChallengeText(nonce))
		},
		"one bit off": func(id *rawpeer.Identity, nonce []byte) []byte {
			s := id.Sign(nonce)
			s[0] ^= 1
			return s
		},
		"zeros": func(*rawpeer.Identity, []byte) []byte { return make([]byte, 64) },
	} {
		t.Run(name, func(t *testing.T) {
			id := newIdentity(r, "agent")
			p := r.unauthenticated(t)
			auth := id.AsAgent()
			auth.Signature = sign(id, p.Nonce)
			p.send(rawpeer.Auth(auth))
			p.wantRefusal("invalid_signature")
		})
	}
}
