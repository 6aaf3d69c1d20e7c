package hostile

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coder/websocket"
	"google.golang.org/protobuf/proto"

	"blindpost/shared/client/skald"
	"blindpost/shared/dialect/skald/skaldpb"
)

// Mischief performs one random, unprompted attack on a connection.
func (r *Relay) Mischief() {
	r.mu.Lock()
	defer r.mu.Unlock()
	c, ok := pick(r, r.conns)
	if !ok || c.stage != admitted {
		return
	}
	acts := []struct {
		name string
		do   func(*conn)
	}{
		{"replay", r.replay},
		{"replay in another order", func(c *conn) {
			for range 10 {
				r.replay(c)
			}
		}},
		{"splice", r.splice},
		{"forge under a name", r.forge},
		{"invent a message", func(c *conn) {
			c.send(messageFrame(&skaldpb.Message{Peer: r.name(c), Nonce: r.bytes(r.rng.IntN(30)), Ciphertext: r.bytes(r.rng.IntN(200))}))
		}},
		{"fake presence", r.fakePresence},
		{"fake answer", func(c *conn) { c.send(r.anyAnswer()) }},
		{"fake client", r.fakeClient},
		{"pair an old client again", r.pairAgain},
		{"error", func(c *conn) { c.send(r.errorFrame(r.chance(0.3))) }},
		{"challenges", func(c *conn) {
			for range 100 {
				c.send(&skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_Challenge{Challenge: &skaldpb.Challenge{Nonce: r.bytes(32)}}})
			}
		}},
		{"admit again", func(c *conn) {
			c.send(&skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_AuthOk{AuthOk: &skaldpb.AuthOk{NamespaceId: r.bytes(32)}}})
		}},
		{"frames of ends", func(c *conn) {
			c.send(&skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_Authorize{Authorize: &skaldpb.Authorize{Clients: [][]byte{r.bytes(32)}}}})
			c.send(&skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_PairingStart{PairingStart: &skaldpb.PairingStart{PairingToken: r.bytes(32)}}})
		}},
		{"noise", func(c *conn) { c.sendBytes(append([]byte{0xff}, r.bytes(r.rng.IntN(300))...)) }},
		{"text", func(c *conn) { c.sendBytes([]byte("# not base64")) }},
		{"cut", func(c *conn) { c.end(0) }},
		{"close", func(c *conn) {
			code, _ := pick(r, []websocket.StatusCode{1000, 1001, 1008, 1011, 4001, 4000, 4999})
			c.end(code)
		}},
		{"flood", r.flood},
	}
	a, _ := pick(r, acts)
	r.countAttack(a.name)
	a.do(c)
}

// SwapLater announces every paired client again, with the relay's own exchange key.
func (r *Relay) SwapLater() {
	r.mu.Lock()
	defer r.mu.Unlock()
	own := r.own.public()
	for ns, h := range r.namespaces {
		for _, p := range h.paired {
			again := proto.CloneOf(p)
			again.ClientX25519Pub = own[:]
			r.toAgent(ns, &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_ClientPaired{ClientPaired: again}})
		}
	}
	r.countAttack("swap later")
}

func messageFrame(m *skaldpb.Message) *skaldpb.RelayFrame {
	return &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_Message{Message: m}}
}

// name returns the key of a random member, or an invalid key.
func (r *Relay) name(c *conn) []byte {
	h := r.namespaceOf(c.ns, skald.PublicKey{})
	names := [][]byte{h.agent[:], c.key[:], r.bytes(32), r.bytes(5), nil}
	for _, p := range h.paired {
		names = append(names, p.GetClientEd25519Pub(), p.GetClientEd25519Pub())
	}
	n, _ := pick(r, names)
	return n
}

func (r *Relay) replay(c *conn) {
	if s, ok := pick(r, r.seen); ok {
		out := proto.CloneOf(s.m)
		out.Peer = s.from[:]
		if r.chance(0.2) {
			out.Peer = r.name(c)
		}
		out.Live = r.chance(0.5)
		c.send(messageFrame(out))
	}
}

// splice puts two messages together.
func (r *Relay) splice(c *conn) {
	a, ok := pick(r, r.seen)
	b, _ := pick(r, r.seen)
	if !ok {
		return
	}
	out := &skaldpb.Message{Peer: a.from[:], Nonce: slices.Clone(a.m.GetNonce()), Ciphertext: b.m.GetCiphertext()}
	if r.chance(0.5) && len(a.m.GetCiphertext()) > 20 && len(b.m.GetCiphertext()) > 20 {
		out.Ciphertext = slices.Concat(a.m.GetCiphertext()[:20], b.m.GetCiphertext()[20:])
	}
	if r.chance(0.5) && len(out.Nonce) == skald.NonceSize {
		out.Nonce[4]++ // a counter far ahead
	}
	c.send(messageFrame(out))
}

func (r *Relay) damaged(m *skaldpb.Message) *skaldpb.Message {
	out := proto.CloneOf(m)
	field := &out.Ciphertext
	if r.chance(0.5) {
		field = &out.Nonce
	}
	if len(*field) > 0 {
		(*field)[r.rng.IntN(len(*field))] ^= 1 << r.rng.IntN(8)
	}
	return out
}

// forge seals a message with the relay's own key, under the name of a member.
func (r *Relay) forge(c *conn) {
	h := r.namespaceOf(c.ns, skald.PublicKey{})
	from := r.name(c)
	if h.exchange == (skald.ExchangeKey{}) || len(from) != 32 {
		return
	}
	aead, err := r.own.session(h.exchange)
	if err != nil {
		return
	}
	dir := skald.AgentToClient
	if c.isAgent {
		dir = skald.ClientToAgent
	}
	nonce := skald.Nonce(dir, 1<<62+uint64(r.rng.IntN(1000)))
	aad := skald.AAD(c.ns, skald.PublicKey(from), c.key)
	doc := fmt.Sprintf("\x01\x00"+`{"v":1,"kind":"notification","id":"6d1cf8b0-0c53-4d5c-9d0b-3b2f2a1c0f00","ts":%d,"title":"forged","body":"forged"}`,
		time.Now().UnixMilli())
	c.send(messageFrame(&skaldpb.Message{Peer: from, Nonce: nonce[:], Ciphertext: aead.Seal(nil, nonce[:], []byte(doc), aad[:])}))
}

func (r *Relay) fakePresence(c *conn) {
	for range 1 + r.rng.IntN(50) {
		c.send(&skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_PresenceEvent{PresenceEvent: &skaldpb.PresenceEvent{
			Pubkey: r.name(c), Status: skaldpb.Status(r.rng.IntN(4))}}})
		c.send(&skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_PeerOffline{PeerOffline: &skaldpb.PeerOffline{Peer: r.name(c)}}})
	}
}

// fakeClient reports a client: one of its own, one with a member's name, or nonsense.
func (r *Relay) fakeClient(c *conn) {
	own := r.own.public()
	exchange, _ := pick(r, [][]byte{own[:], r.bytes(32), r.bytes(3), make([]byte, 32), nil})
	p := &skaldpb.ClientPaired{ClientEd25519Pub: r.name(c), ClientX25519Pub: exchange}
	r.toAgent(c.ns, &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_ClientPaired{ClientPaired: p}})
}

func (r *Relay) pairAgain(c *conn) {
	if p, ok := pick(r, r.namespaceOf(c.ns, skald.PublicKey{}).paired); ok {
		r.toAgent(c.ns, &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_ClientPaired{ClientPaired: p}})
	}
}

func (r *Relay) errorFrame(auth bool) *skaldpb.RelayFrame {
	code, _ := pick(r, []string{"unauthorized", "not_found", "rate_limited", "queue_full", "invalid_signature", "bad_request", "", strings.Repeat("x", 1000)})
	text := fmt.Sprint("text ", strings.Repeat("y", r.rng.IntN(2000)))
	if auth {
		return &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_AuthError{AuthError: &skaldpb.AuthError{Code: code, Message: text}}}
	}
	return &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_Error{Error: &skaldpb.Error{Code: code, Message: text}}}
}

// anyAnswer returns an answer to a request that was perhaps never made.
func (r *Relay) anyAnswer() *skaldpb.RelayFrame {
	answers := []*skaldpb.RelayFrame{
		{Frame: &skaldpb.RelayFrame_AuthorizeOk{AuthorizeOk: &skaldpb.AuthorizeOk{Authorized: r.rng.Uint32()}}},
		{Frame: &skaldpb.RelayFrame_PairingReady{PairingReady: &skaldpb.PairingReady{Ttl: r.rng.Uint32()}}},
		{Frame: &skaldpb.RelayFrame_PairingStopOk{PairingStopOk: &skaldpb.PairingStopOk{}}},
		{Frame: &skaldpb.RelayFrame_PresenceList{PresenceList: &skaldpb.PresenceList{Online: [][]byte{r.bytes(32), r.bytes(3)}}}},
		{},
	}
	a, _ := pick(r, answers)
	return a
}

// flood sends one frame many times.
func (r *Relay) flood(c *conn) {
	frames := []*skaldpb.RelayFrame{
		r.errorFrame(false), r.errorFrame(true), r.anyAnswer(),
		messageFrame(&skaldpb.Message{Peer: r.bytes(32), Nonce: r.bytes(100), Ciphertext: r.bytes(1000)}),
		messageFrame(&skaldpb.Message{Peer: r.name(c), Nonce: r.bytes(12), Ciphertext: r.bytes(100)}),
	}
	f, _ := pick(r, frames)
	for range 500 {
		c.send(f)
	}
}
