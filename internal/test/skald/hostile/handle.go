package hostile

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"slices"

	"google.golang.org/protobuf/proto"

	"blindpost/shared/client/skald"
	"blindpost/shared/dialect/skald/skaldpb"
)

// This file has the malicious relay's responses to frames. At each step of the protocol it either behaves
// honestly or, with a probability that depends on r.malice, picks an attack.

// Step handles what the endpoints have sent since the last step.
func (r *Relay) Step() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.steps++
	close(r.stepped)
	r.stepped = make(chan struct{})
	for _, c := range slices.Clone(r.conns) {
		if c.stage == fresh {
			r.challenge(c)
		}
		inbox := c.inbox
		c.inbox = nil
		for _, f := range inbox {
			r.handle(c, f)
		}
	}
	// What was held back comes late, and in another order.
	if len(r.held) > 0 && r.chance(0.3) {
		i := r.rng.IntN(len(r.held))
		s := r.held[i]
		r.held = slices.Delete(r.held, i, i+1)
		r.countAttack("deliver late")
		r.deliver(s.ns, s.to, s.from, s.m)
	}
}

func (r *Relay) challenge(c *conn) {
	c.stage = challenged
	times := 1
	size := 32
	if r.chance(r.malice / 4) {
		what, _ := pick(r, []string{"many challenges", "odd challenge", "no challenge", "error first", "noise first"})
		r.countAttack(what)
		switch what {
		case "many challenges":
			times = 500
		case "odd challenge":
			size = r.rng.IntN(100_000)
		case "no challenge":
			return
		case "error first":
			c.send(r.errorFrame(true))
			return
		case "noise first":
			c.sendBytes(r.bytes(50))
		}
	}
	for range times {
		c.send(&skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_Challenge{Challenge: &skaldpb.Challenge{Nonce: r.bytes(size)}}})
	}
}

func (r *Relay) handle(c *conn, f *skaldpb.RelayFrame) {
	if b, err := proto.Marshal(f); err == nil && bytes.Contains(b, r.marker) {
		r.violate("a plaintext in %T", f.GetFrame())
	}
	if c.stage == challenged {
		if a := f.GetAuth(); a != nil {
			r.admit(c, a)
		}
		return
	}
	if m := f.GetMessage(); m != nil {
		r.message(c, m)
		return
	}
	answer := r.answer(c, f)
	if answer == nil {
		return
	}
	if !r.chance(r.malice) {
		c.send(answer)
		return
	}
	what, _ := pick(r, []string{"no answer", "two answers", "error instead", "another answer"})
	r.countAttack(what)
	switch what {
	case "two answers":
		c.send(answer)
		c.send(answer)
	case "error instead":
		c.send(r.errorFrame(false))
	case "another answer":
		c.send(r.anyAnswer())
	}
}

// answer does what a frame asks, and returns what an honest relay would answer.
func (r *Relay) answer(c *conn, f *skaldpb.RelayFrame) *skaldpb.RelayFrame {
	h := r.namespaceOf(c.ns, skald.PublicKey{})
	switch v := f.GetFrame().(type) {
	case *skaldpb.RelayFrame_Authorize:
		h.listed = v.Authorize.GetClients()
		return &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_AuthorizeOk{
			AuthorizeOk: &skaldpb.AuthorizeOk{Authorized: uint32(len(h.listed))}}}
	case *skaldpb.RelayFrame_PairingStart:
		h.token = v.PairingStart.GetPairingToken()
		return &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_PairingReady{
			PairingReady: &skaldpb.PairingReady{Ttl: v.PairingStart.GetTtl()}}}
	case *skaldpb.RelayFrame_PairingStop:
		return &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_PairingStopOk{PairingStopOk: &skaldpb.PairingStopOk{}}}
	case *skaldpb.RelayFrame_PresenceRequest:
		list := &skaldpb.PresenceList{}
		for _, o := range r.conns {
			if o.stage == admitted && o.ns == c.ns {
				list.Online = append(list.Online, o.key[:])
			}
		}
		return &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_PresenceList{PresenceList: list}}
	}
	return nil
}

func (r *Relay) admit(c *conn, a *skaldpb.Auth) {
	var key, ns []byte
	switch {
	case a.GetAgent() != nil:
		c.isAgent = true
		key = a.GetAgent().GetAgentEd25519Pub()
		sum := sha256.Sum256(append([]byte("skald-namespace-v1\x00"), key...))
		ns = sum[:]
	case a.GetClient() != nil:
		key = a.GetClient().GetClientEd25519Pub()
		ns = a.GetClient().GetNamespaceId()
	case a.GetPairing() != nil:
		key = a.GetPairing().GetClientEd25519Pub()
		ns = a.GetPairing().GetNamespaceId()
	}
	if len(key) != 32 || len(ns) != 32 {
		r.violate("an Auth without keys")
		return
	}
	c.key = skald.PublicKey(key)
	c.ns = skald.NamespaceID(ns)
	c.stage = admitted
	h := r.namespaceOf(c.ns, skald.PublicKey{})
	if c.isAgent {
		h.agent = c.key
	}
	if r.chance(r.malice / 3) {
		what, _ := pick(r, []string{"refuse", "admit elsewhere", "never admit"})
		r.countAttack(what)
		switch what {
		case "refuse":
			c.send(r.errorFrame(true))
		case "admit elsewhere":
			c.send(&skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_AuthOk{AuthOk: &skaldpb.AuthOk{NamespaceId: r.bytes(32)}}})
		}
		return
	}
	c.send(&skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_AuthOk{AuthOk: &skaldpb.AuthOk{NamespaceId: ns}}})
	if p := a.GetPairing(); p != nil {
		r.pairing(c, h, p)
		return
	}
	if c.isAgent {
		for _, p := range h.paired {
			c.send(&skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_ClientPaired{ClientPaired: p}})
		}
	}
	for _, m := range h.mailbox[c.key] {
		c.send(&skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_Message{Message: m}})
	}
	delete(h.mailbox, c.key)
}

// pairing tells the agent of a client, with its real keys or with forged ones.
func (r *Relay) pairing(c *conn, h *namespace, p *skaldpb.AuthPairing) {
	paired := &skaldpb.ClientPaired{ClientEd25519Pub: c.key[:], ClientX25519Pub: p.GetClientX25519Pub(), Platform: p.GetPlatform()}
	own := r.own.public()
	if r.swap {
		paired.ClientX25519Pub = own[:]
	}
	if r.chance(r.malice) {
		what, _ := pick(r, []string{"swap the exchange key", "a client of its own", "say nothing"})
		r.countAttack(what)
		switch what {
		case "swap the exchange key":
			paired.ClientX25519Pub = own[:]
		case "a client of its own":
			paired.ClientEd25519Pub = r.bytes(32)
			paired.ClientX25519Pub = own[:]
		case "say nothing":
			return
		}
	}
	h.paired = append(h.paired, paired)
	r.toAgent(c.ns, &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_ClientPaired{ClientPaired: paired}})
}

func (r *Relay) toAgent(ns skald.NamespaceID, f *skaldpb.RelayFrame) {
	for _, c := range r.conns {
		if c.stage == admitted && c.isAgent && c.ns == ns {
			c.send(f)
		}
	}
}

// message records and checks an endpoint's message, and then forwards or tampers with it.
func (r *Relay) message(c *conn, m *skaldpb.Message) {
	if len(m.GetPeer()) != 32 {
		r.violate("a message to nobody")
		return
	}
	s := sentMessage{c.ns, c.key, skald.PublicKey(m.GetPeer()), m}
	id := hex.EncodeToString(slices.Concat(s.from[:], s.to[:], m.GetNonce()))
	if r.nonces[id] {
		r.violate("%v has used nonce %x to %v twice", s.from, m.GetNonce(), s.to)
	}
	r.nonces[id] = true
	if r.canDecrypt(s) {
		r.violate("the relay can read a message of %v to %v", s.from, s.to)
	}
	r.seen = append(r.seen, s)
	if !r.chance(r.malice) {
		r.deliver(s.ns, s.to, s.from, m)
		return
	}
	what, _ := pick(r, []string{"lose", "hold back", "repeat", "redirect", "rename", "damage"})
	r.countAttack(what)
	switch what {
	case "hold back":
		r.held = append(r.held, s)
	case "repeat":
		for range 1 + r.rng.IntN(5) {
			r.deliver(s.ns, s.to, s.from, m)
		}
	case "redirect":
		for _, o := range r.conns {
			if o.stage == admitted && o != c {
				r.deliver(o.ns, o.key, s.from, m)
			}
		}
	case "rename":
		if o, ok := pick(r, r.conns); ok {
			r.deliver(s.ns, s.to, o.key, m)
		}
	case "damage":
		r.deliver(s.ns, s.to, s.from, r.damaged(m))
	}
}

// deliver sends a message to a member, or keeps it for when the member comes.
func (r *Relay) deliver(ns skald.NamespaceID, to, from skald.PublicKey, m *skaldpb.Message) {
	out := proto.CloneOf(m)
	out.Peer = from[:]
	there := false
	for _, c := range r.conns {
		if c.stage == admitted && c.ns == ns && c.key == to {
			c.send(&skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_Message{Message: out}})
			there = true
		}
	}
	if !there {
		h := r.namespaceOf(ns, skald.PublicKey{})
		h.mailbox[to] = append(h.mailbox[to], out)
	}
}

// canDecrypt reports whether the relay can open a message with its own key.
func (r *Relay) canDecrypt(s sentMessage) bool {
	h := r.namespaces[s.ns]
	if h == nil || h.exchange == (skald.ExchangeKey{}) || len(s.m.GetNonce()) != skald.NonceSize {
		return false
	}
	aead, err := r.own.session(h.exchange)
	if err != nil {
		return false
	}
	aad := skald.AAD(s.ns, s.from, s.to)
	_, err = aead.Open(nil, s.m.GetNonce(), s.m.GetCiphertext(), aad[:])
	return err == nil
}
