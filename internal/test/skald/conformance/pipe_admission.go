package conformance

import (
	"bytes"
	"crypto/ed25519"
	"slices"
	"testing"

	"blindpost/internal/test/skald/rawpeer"
)

// These scenarios test who may open a pipe: the first frame, membership, and the matching of the two sides.

// A pipe joins two members' WebSocket connections. A malformed first frame closes the connection with 1003
// (unsupported data), 1008 (policy violation) or 1009 (message too big).
func pipeFirstFrame(t *testing.T, r *relay) {
	h, ph := r.pipeNamespace(t)
	change := func(name string, v any) func(*pipeSide, map[string]any) {
		return func(s *pipeSide, auth map[string]any) {
			auth[name] = v
			s.write(auth)
		}
	}
	for name, c := range map[string]struct {
		send func(*pipeSide, map[string]any)
		code int
	}{
		"text":              {func(s *pipeSide, _ map[string]any) { s.sendText("{}") }, 1003},
		"nothing":           {func(s *pipeSide, _ map[string]any) { s.send(nil) }, 1008},
		"no MsgPack":        {func(s *pipeSide, _ map[string]any) { s.send([]byte{0xc1}) }, 1008},
		"a number":          {func(s *pipeSide, _ map[string]any) { s.write(7) }, 1008},
		"a map of nothing":  {func(s *pipeSide, _ map[string]any) { s.write(map[string]any{}) }, 1008},
		"half of it":        {func(s *pipeSide, auth map[string]any) { b := encodeMsgPack(auth); s.send(b[:len(b)/2]) }, 1008},
		"more behind it":    {func(s *pipeSide, auth map[string]any) { s.send(append(encodeMsgPack(auth), 0xc0)) }, 1008},
		"a frame of /v1/ws": {func(s *pipeSide, _ map[string]any) { s.send([]byte("\x12\x02\x0a\x00")) }, 1008},
		"4 KiB":             {func(s *pipeSide, _ map[string]any) { s.send(make([]byte, 4<<10+1)) }, 1009},
		"a long length":     {func(s *pipeSide, _ map[string]any) { s.send([]byte("\x81\xa5nonce\xc6\xff\xff\xff\xff")) }, 1008},
		"a long array":      {func(s *pipeSide, _ map[string]any) { s.send([]byte("\x81\xa6pubkey\xdd\xff\xff\xff\xff")) }, 1008},
		"deep": {func(s *pipeSide, _ map[string]any) {
			s.send(append([]byte("\x81\xa1x"), bytes.Repeat([]byte{0x91}, 4000)...))
		}, 1008},
		"no id":              {change("connection_id", nil), 1008},
		"a short id":         {change("connection_id", make([]byte, 31)), 1008},
		"a long key":         {change("pubkey", make([]byte, 33)), 1008},
		"a key as text":      {change("pubkey", hexOf(h.agent.Pub)), 1008},
		"a namespace in hex": {change("namespace_id", []byte(hexOf(h.ns))), 1008},
		"numbers too large":  {change("dest", slices.Repeat([]int{256}, 32)), 1008},
		"a short signature":  {change("signature", make([]byte, 63)), 1008},
	} {
		t.Run(name, func(t *testing.T) {
			s := r.dialPipe(t)
			c.send(s, s.auth(h.ns, r.pipeID(), h.agent, ph.Pub))
			s.wantEnd(c.code)
		})
	}
}

// The signature comes first and is checked strictly, and it is for this connection, this
// pipe and this domain.
func pipeSignature(t *testing.T, r *relay) {
	h, ph := r.pipeNamespace(t)
	other := r.dialPipe(t)
	id := r.pipeID()
	sign := func(nonce, id []byte) []byte { return ed25519.Sign(h.agent.Private, pipeText(nonce, id)) }
	for name, forge := range map[string]func(nonce []byte) []byte{
		"one bit off":          func(n []byte) []byte { s := sign(n, id); s[0] ^= 1; return s },
		"zeros":                func([]byte) []byte { return make([]byte, 64) },
		"another connection":   func([]byte) []byte { return sign(other.nonce, id) },
		"another pipe":         func(n []byte) []byte { return sign(n, r.pipeID()) },
		"the domain of /v1/ws": func(n []byte) []byte { return h.agent.Sign(n) },
		"that domain, with id": func(n []byte) []byte {
			return ed25519.Sign(h.agent.Private, join(authDomain, append(bytes.Clone(n), id...)))
		},
		"without the zero byte": func(n []byte) []byte {
			return ed25519.Sign(h.agent.Private, bytes.Join([][]byte{[]byte(pipeDomain), n, id}, nil))
		},
		"id before nonce":        func(n []byte) []byte { return sign(id, n) },
		"another key":            func(n []byte) []byte { return ed25519.Sign(ph.Private, pipeText(n, id)) },
		"S beyond the order":     func(n []byte) []byte { return nonCanonicalS(sign(n, id)) },
		"R in a second encoding": func(n []byte) []byte { return nonCanonicalR(h.agent, pipeText(n, id)) },
	} {
		t.Run(name, func(t *testing.T) {
			s := r.dialPipe(t)
			auth := s.auth(h.ns, id, h.agent, ph.Pub)
			auth["signature"] = forge(s.nonce)
			s.write(auth)
			s.wantEnd(1008)
		})
	}
	for _, point := range smallOrder {
		t.Run("key of "+point.name, func(t *testing.T) {
			s := r.dialPipe(t)
			auth := s.auth(h.ns, id, h.agent, ph.Pub)
			auth["pubkey"] = unhex(point.key)
			auth["signature"] = forge(t, unhex(point.key), pipeText(s.nonce, id))
			s.write(auth)
			s.wantEnd(1008)
		})
	}
}

// Only the agent of the namespace and its authorised clients may open a pipe.
func pipeMembers(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	in := h.phone(agent)
	out := h.newPhone()
	h.pair(agent, out) // pending
	h2 := r.namespace(t)
	agent2 := h2.dialAgent()
	other := h2.phone(agent2)
	unknown := newIdentity(r, "stranger")
	for name, c := range map[string]struct {
		ns []byte
		id *rawpeer.Identity
	}{
		"a stranger":                   {h.ns, unknown},
		"a pending client":             {h.ns, out.Identity},
		"a client of another":          {h.ns, other.Identity},
		"the agent of another":         {h.ns, h2.agent},
		"a namespace that is not":      {rawpeer.Random(32), h.agent},
		"its own, which never was one": {unknown.Namespace(), unknown},
	} {
		t.Run(name, func(t *testing.T) {
			s := r.side(t, c.ns, r.pipeID(), c.id, h.agent.Pub)
			s.wantEnd(1008)
		})
	}
	// A revoked client is refused.
	h.revoke(agent, nil)
	r.side(t, h.ns, r.pipeID(), in.Identity, h.agent.Pub).wantEnd(1008)
	// A pending client is refused until it is authorised.
	h.pair(agent, in)
	r.side(t, h.ns, r.pipeID(), in.Identity, h.agent.Pub).wantEnd(1008)
	h.authorize(agent, in)
	id := r.pipeID()
	a := r.side(t, h.ns, id, in.Identity, h.agent.Pub)
	b := r.side(t, h.ns, id, h.agent, in.Pub)
	a.send([]byte("x"))
	b.want([]byte("x"))
}

// The two sides must name each other as their destination. Otherwise both are closed.
func pipeCross(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	phones := h.phones(agent, 2)
	one := phones[0]
	two := phones[1]
	for name, second := range map[string]func(t *testing.T, id []byte) *pipeSide{
		"wants another": func(t *testing.T, id []byte) *pipeSide { return r.side(t, h.ns, id, one.Identity, two.Pub) },
		"wants a stranger": func(t *testing.T, id []byte) *pipeSide {
			return r.side(t, h.ns, id, one.Identity, rawpeer.Random(32))
		},
		"wants itself":   func(t *testing.T, id []byte) *pipeSide { return r.side(t, h.ns, id, one.Identity, one.Pub) },
		"is not wanted":  func(t *testing.T, id []byte) *pipeSide { return r.side(t, h.ns, id, two.Identity, h.agent.Pub) },
		"says the key":   func(t *testing.T, id []byte) *pipeSide { return r.sideTo(t, h.ns, id, one.Identity, h.agent.Pub) },
		"the same again": func(t *testing.T, id []byte) *pipeSide { return r.side(t, h.ns, id, h.agent, one.Pub) },
	} {
		t.Run(name, func(t *testing.T) {
			id := r.pipeID()
			a := r.side(t, h.ns, id, h.agent, one.Pub)
			a.settle()
			b := second(t, id)
			b.wantEnd(1008)
			a.wantEnd(1008)
		})
	}
}

// An id can be used once at a time. A member that reuses one breaks only its own pipe.
func pipeTwice(t *testing.T, r *relay) {
	h, ph := r.pipeNamespace(t)
	id := r.pipeID()
	a := r.side(t, h.ns, id, ph.Identity, h.agent.Pub)
	a.settle()
	again := r.side(t, h.ns, id, ph.Identity, h.agent.Pub)
	again.wantEnd(1008)
	a.wantEnd(1008)
	r.pipe(t, h, ph, id) // and afterwards it is free
}

// A third connection to a joined pipe is refused, and does not disturb the pipe.
func pipeThird(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	phones := h.phones(agent, 2)
	id := r.pipeID()
	a, b := r.pipe(t, h, phones[0], id)
	r.side(t, h.ns, id, phones[0].Identity, h.agent.Pub).wantEnd(1008)
	r.side(t, h.ns, id, h.agent, phones[0].Pub).wantEnd(1008)
	r.side(t, h.ns, id, phones[1].Identity, h.agent.Pub).wantEnd(1008)
	a.send([]byte("undisturbed"))
	b.want([]byte("undisturbed"))
}

// Pipe ids are scoped to their namespace.
func pipeNamespaces(t *testing.T, r *relay) {
	h, ph := r.pipeNamespace(t)
	h2, ph2 := r.pipeNamespace(t)
	id := r.pipeID()
	a := r.side(t, h.ns, id, h.agent, ph.Pub)
	a2 := r.side(t, h2.ns, id, h2.agent, ph2.Pub)
	b2 := r.side(t, h2.ns, id, ph2.Identity, h2.agent.Pub)
	b := r.side(t, h.ns, id, ph.Identity, h.agent.Pub)
	a.send([]byte("one"))
	a2.send([]byte("two"))
	b.want([]byte("one"))
	b2.want([]byte("two"))
}

// When AuthorizeOk has come, nothing more passes. The pipes of others go on.
func pipeRevoked(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	phones := h.phones(agent, 2)
	a, b := r.pipe(t, h, phones[0], r.pipeID())
	c, d := r.pipe(t, h, phones[1], r.pipeID())
	waiting := r.side(t, h.ns, r.pipeID(), phones[0].Identity, h.agent.Pub)
	waiting.settle()
	h.revoke(agent, nil, phones[1])
	a.trySend([]byte("too late"))
	b.wantEnd(1008)
	waiting.wantEnd(1008)
	a.wantEnd(1001)
	c.send([]byte("still"))
	d.want([]byte("still"))
}

// However a revocation and the two sides race: after AuthorizeOk nothing of the agent reaches
// the client any more, and the pipe ends.
func pipeRace(t *testing.T, r *relay) {
	var h *namespace
	var agent *peer
	for i := range 10 {
		if i%5 == 0 { // a namespace may have eight pipes, those of sides that wait included
			h = r.namespace(t)
			agent = h.dialAgent()
		}
		ph := h.phone(agent)
		id := r.pipeID()
		a := r.dialPipe(t)
		b := r.dialPipe(t)
		authA := a.auth(h.ns, id, h.agent, ph.Pub)
		authB := b.auth(h.ns, id, ph.Identity, h.agent.Pub)
		started := make(chan struct{})
		go func() {
			defer close(started)
			_ = a.trySend(encodeMsgPack(authA))
			_ = b.trySend(encodeMsgPack(authB))
		}()
		if i%2 == 0 {
			<-started
		}
		h.revoke(agent, nil)
		<-started
		_ = a.trySend([]byte("after AuthorizeOk"))
		b.wantEnd(1008)
		a.abort()
	}
}
