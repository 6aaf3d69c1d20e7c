package conformance

import (
	"maps"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"blindpost/internal/test/skald/rawpeer"
	"blindpost/shared/dialect/skald/skaldpb"
)

var section3 = []scenario{
	{Name: "Section3_MalformedAuthIsBadRequest", Run: section3Auth},
	{Name: "Section3_MalformedFramesAreBadRequest", Run: section3Frames},
	{Name: "Section3_BytesThatAreNoFrame", Run: section3Bytes},
	{Name: "Section3_ForeignFieldsDoNoHarm", Run: section3Unknown},
}

// wrongLengths returns variants of a valid field that are too short, too long and absent.
func wrongLengths(right []byte) map[string][]byte {
	return map[string][]byte{
		"short":  right[:len(right)-1],
		"long":   append(slices.Clone(right), 0),
		"absent": nil,
	}
}

// The relay MUST validate presence and length of bytes fields and reject with
// bad_request; the signature is good in every case, so that it is the field
// that is refused.
func section3Auth(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	ph := h.phone(agent)
	token := h.openWindow(agent)

	type malformedCase struct {
		name string
		auth *skaldpb.Auth
	}
	var cases []malformedCase
	addWrongLengths := func(name string, make func() *skaldpb.Auth, right []byte, set func(*skaldpb.Auth, []byte)) {
		for kind, wrong := range wrongLengths(right) {
			auth := make()
			set(auth, wrong)
			cases = append(cases, malformedCase{name + " " + kind, auth})
		}
	}
	client := func() *skaldpb.Auth { return ph.AsClient(h.ns) }
	pairing := func() *skaldpb.Auth { return ph.AsPairing(h.ns, token) }
	addWrongLengths("agent key", ph.AsAgent, ph.Pub, func(a *skaldpb.Auth, b []byte) { a.GetAgent().AgentEd25519Pub = b })
	addWrongLengths("client namespace", client, h.ns, func(a *skaldpb.Auth, b []byte) { a.GetClient().NamespaceId = b })
	addWrongLengths("client key", client, ph.Pub, func(a *skaldpb.Auth, b []byte) { a.GetClient().ClientEd25519Pub = b })
	addWrongLengths("pairing namespace", pairing, h.ns, func(a *skaldpb.Auth, b []byte) { a.GetPairing().NamespaceId = b })
	addWrongLengths("pairing key", pairing, ph.Pub, func(a *skaldpb.Auth, b []byte) { a.GetPairing().ClientEd25519Pub = b })
	addWrongLengths("pairing X25519 key", pairing, ph.Exchange, func(a *skaldpb.Auth, b []byte) { a.GetPairing().ClientX25519Pub = b })
	addWrongLengths("pairing token", pairing, token, func(a *skaldpb.Auth, b []byte) { a.GetPairing().PairingToken = b })
	for name, platform := range map[string]skaldpb.Platform{"platform unspecified": 0, "platform unknown": 99} {
		c := client()
		p := pairing()
		c.GetClient().Platform = platform
		p.GetPairing().Platform = platform
		cases = append(cases, malformedCase{"client " + name, c}, malformedCase{"pairing " + name, p})
	}
	cases = append(cases, malformedCase{"no role", &skaldpb.Auth{}},
		malformedCase{"empty agent", &skaldpb.Auth{Role: &skaldpb.Auth_Agent{Agent: &skaldpb.AuthAgent{}}}})
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			p := r.unauthenticated(t)
			p.Login(ph, c.auth)
			p.wantRefusal("bad_request")
		})
	}

	for kind, cut := range map[string]func([]byte) []byte{
		"signature short":  func(s []byte) []byte { return s[:63] },
		"signature long":   func(s []byte) []byte { return append(s, 0) },
		"signature absent": func([]byte) []byte { return nil },
	} {
		for role, auth := range map[string]*skaldpb.Auth{"agent": h.agent.AsAgent(), "client": client(), "pairing": pairing()} {
			t.Run(role+" "+kind, func(t *testing.T) {
				p := r.unauthenticated(t)
				auth.Signature = cut(ph.Sign(p.Nonce))
				p.send(rawpeer.Auth(auth))
				p.wantRefusal("bad_request")
			})
		}
	}
	agent.wantNothing()
}

// Malformed frames after authentication are refused too, and have no effect.
func section3Frames(t *testing.T, r *relay) {
	m := r.message("never")
	key := rawpeer.Random(32)
	token := rawpeer.Random(32)
	type malformedCase struct {
		name  string
		frame func(phone []byte) *skaldpb.RelayFrame
	}
	var cases []malformedCase
	for kind, wrong := range wrongLengths(key) {
		cases = append(cases,
			malformedCase{"authorize key " + kind, func(phone []byte) *skaldpb.RelayFrame { return rawpeer.Authorize(phone, wrong) }},
			malformedCase{"message peer " + kind, func([]byte) *skaldpb.RelayFrame { return m.To(wrong) }})
	}
	for kind, wrong := range wrongLengths(token) {
		cases = append(cases, malformedCase{"pairing token " + kind,
			func([]byte) *skaldpb.RelayFrame { return rawpeer.PairingStart(wrong, 300) }})
	}
	for kind, wrong := range wrongLengths(m.Nonce) {
		cases = append(cases, malformedCase{"message nonce " + kind, func(phone []byte) *skaldpb.RelayFrame {
			f := m.To(phone)
			f.GetMessage().Nonce = wrong
			return f
		}})
	}
	cases = append(cases, malformedCase{"message without ciphertext", func(phone []byte) *skaldpb.RelayFrame {
		f := m.To(phone)
		f.GetMessage().Ciphertext = nil
		return f
	}})
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			_, agent, ph, p := r.pairOnline(t)
			agent.send(c.frame(ph.Pub))
			agent.WantError("bad_request")
			agent.wantStaysOrGoes()
			p.wantPresenceAbout(agent)
		})
	}
}

// wantStaysOrGoes is for errors for which the specification does not say whether they end the
// connection: either the relay goes on to answer, or it has hung up.
func (p *peer) wantStaysOrGoes() (stays bool) {
	p.t.Helper()
	_ = p.post(rawpeer.PresenceRequest())
	e, err := p.next(waitTimeout)
	switch {
	case err != nil:
		p.t.Fatalf("%s wants an answer or the end: %v", p.name, err)
	case e.end != nil:
		return false
	case e.frame.GetPresenceList() == nil:
		p.failUnexpected("nothing but PresenceList", e.frame)
	}
	return true
}

// wantPresenceAbout expects no frames except presence events, after an error that may have
// disconnected other.
func (p *peer) wantPresenceAbout(other *peer) {
	p.t.Helper()
	p.send(rawpeer.PresenceRequest())
	for {
		f := p.want("PresenceList")
		switch {
		case f.GetPresenceList() != nil:
			return
		case f.GetPresenceEvent() == nil:
			p.failUnexpected("nothing but news of "+other.name, f)
		}
	}
}

// notFrames returns binary messages that are not a valid RelayFrame.
func notFrames() map[string][]byte {
	whole, err := proto.Marshal(rawpeer.PairingStart(rawpeer.Random(32), 300))
	if err != nil {
		panic(err)
	}
	return map[string][]byte{
		"no bytes":          {},
		"truncated":         whole[:len(whole)-1],
		"one byte":          {0x08},
		"endless varint":    {0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff},
		"length beyond end": {0x12, 0xff, 0xff, 0xff, 0xff, 0x0f},
		"group":             {0x0b, 0x0c},
		"wrong wire type":   {0x10, 0x01}, // auth as a varint
		"reserved number":   {0x92, 0x01, 0x00},
		"field number 0":    {0x02, 0x00},
		"random":            append([]byte{0xff}, rawpeer.Random(100)...),
	}
}

// Malformed protobuf is bad_request, before authentication and after it. A
// frame that is well formed and whose oneof is empty is malformed, too.
func section3Bytes(t *testing.T, r *relay) {
	for _, name := range slices.Sorted(maps.Keys(notFrames())) {
		data := notFrames()[name]
		t.Run(name+", stranger", func(t *testing.T) {
			p := r.unauthenticated(t)
			p.sendRaw(data)
			p.wantRefusal("bad_request")
		})
		t.Run(name+", agent", func(t *testing.T) {
			h := r.namespace(t)
			agent := h.dialAgent()
			agent.sendRaw(data)
			agent.WantError("bad_request")
			agent.wantStaysOrGoes()
		})
	}
}

// Fields that the relay does not know are skipped, as proto3 requires: a later version of an app
// may send them.
func section3Unknown(t *testing.T, r *relay) {
	h, agent, ph, p := r.pairOnline(t)
	m := r.message("with more")
	data, err := proto.Marshal(m.To(ph.Pub))
	if err != nil {
		t.Fatal(err)
	}
	agent.sendRaw(append(data, 0xa2, 0x06, 0x03, 'n', 'e', 'w')) // field 100
	p.WantMessages(h.agent, m)
	agent.wantNothing()
}
