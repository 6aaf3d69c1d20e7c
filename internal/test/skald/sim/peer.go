package sim

import (
	"encoding/hex"
	"fmt"
	"strings"
	"time"

	"blindpost/internal/test/skald/rawpeer"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/table"
)

// authRole is how a connection authenticates.
type authRole uint8

const (
	asAgent authRole = iota + 1
	asClient
	asPairing
	// asImpostor claims to be another client, without its key.
	asImpostor
)

// namespace is one agent with its phones.
type namespace struct {
	index  int
	id     []byte
	group  string
	agent  *peer
	phones []*peer
	// windows are the pairing windows that the agent has asked for.
	windows []*pairingWindow
	// pairings is how many clients were registered.
	pairings int
	// revocations is how many the operator has revoked.
	revocations int
	// suspended is what the operator has asked for last.
	suspended, everSuspended bool
	suspendFailed            bool // a call has ended without having done all
}

// pairingWindow holds both the peers' view of a window and the model of its item in the relay.
type pairingWindow struct {
	token      []byte
	connection *connection // the connection that asked for it
	ttl        uint32      // seconds that were asked for
	ready      bool        // the agent has been told PairingReady
	closed     bool        // the agent has been told PairingStopOk
	// admitted are the connections that were let in by this token.
	admitted map[*connection]bool
	// state of the item that the relay keeps
	open    bool
	used    bool
	soonest time.Time
	expires time.Time
}

// peer is an agent or a phone.
type peer struct {
	world      *world
	space      *namespace
	ident      *identity
	name       string
	key        table.Key // of its member, see memberOf
	agent      bool
	device     string // device token
	connection *connection
	pairing    *connection // a phone's connection for pairing

	acks   bool // it offers acknowledged delivery
	outbox outbox

	pairings int           // how often a phone was registered
	heard    map[*peer]int // which pairing of each phone an agent has read of last

	paired  bool // the phone believes that it is paired
	pushed  int  // step of the last push
	cutOff  bool // it was removed while it was connected
	refused int  // how often in a row it was not admitted
	// revocation says which of the operator's revocations in its namespace has removed it last; 0 if none has.
	revocation int
	// list is what an agent would authorise.
	list map[*peer]bool
	// undecided keeps an agent from authorising the phones that it hears of.
	undecided bool

	sent map[*peer]int // messages sent, by recipient
	// seen is the highest number received, by sender.
	seen map[*peer]int
}

func (p *peer) String() string { return p.name }

// build makes the peers.
func (w *world) build() {
	ids := allIdentities()
	next := 0
	take := func() *identity { next++; return ids[next-1] }
	for n := range w.plan.namespaces {
		ns := &namespace{index: n}
		newPeer := func(name string, agent bool) *peer {
			p := &peer{
				world: w, space: ns, ident: take(), name: name, agent: agent,
				heard: make(map[*peer]int), list: make(map[*peer]bool), sent: make(map[*peer]int), seen: make(map[*peer]int),
			}
			p.acks = w.plan.acks>>p.ident.index&1 == 1
			p.device = fmt.Sprintf("DEVICE-TOKEN-%s-0", name)
			w.peers = append(w.peers, p)
			return p
		}
		ns.agent = newPeer(fmt.Sprintf("agent%d", n), true)
		ns.id = ns.agent.ident.Namespace()
		ns.group = "skald/" + hex.EncodeToString(ns.id)
		for i := range w.plan.phones {
			ns.phones = append(ns.phones, newPeer(fmt.Sprintf("phone%d%c", n, 'a'+i), false))
		}
		w.spaces = append(w.spaces, ns)
	}
}

// peerOf finds a peer by its key, raw or in hex.
func (w *world) peerOf(pub []byte) *peer {
	return w.peerOfHex(hex.EncodeToString(pub))
}

func (w *world) peerOfHex(key string) *peer {
	for _, p := range w.peers {
		if p.ident.hex == key {
			return p
		}
	}
	return nil
}

func (w *world) spaceOf(group string) *namespace {
	for _, ns := range w.spaces {
		if ns.group == group {
			return ns
		}
	}
	return nil
}

// members returns all peers of a namespace.
func (ns *namespace) members() []*peer {
	return append([]*peer{ns.agent}, ns.phones...)
}

func (k *connection) sendMessage(to *peer, live bool) {
	w := k.world
	from := k.peer
	size := 40 + w.e.Rand.IntN(200)
	if w.plan.large && (!live || w.e.Chance(200)) {
		size = largeFrame
	}
	m := newMessage(len(w.messages), from, to, live, size)
	from.sent[to]++
	m.seq = from.sent[to]
	m.sock = k
	w.messages = append(w.messages, m)
	k.send("message", rawpeer.Content{Ciphertext: m.ciphertext, Nonce: m.nonce, Live: live}.To(to.ident.Pub), &sentFrame{msg: m})
}

func (k *connection) sendAuth() {
	p := k.peer
	// All schedules share the identities, so the push token goes into a copy.
	id := *p.ident.Identity
	id.Token = p.device
	var a *skaldpb.Auth
	e := &sentFrame{}
	what := ""
	switch k.role {
	case asAgent:
		what = "Auth(agent)"
		a = id.AsAgent()
	case asClient:
		what = "Auth(client)"
		a = id.AsClient(p.space.id)
	case asImpostor:
		what = "Auth(client) as " + k.claims.name
		id.Pub = k.claims.ident.Pub
		a = id.AsClient(p.space.id)
	case asPairing:
		what = "Auth(pairing)"
		e.window = k.token
		a = id.AsPairing(p.space.id, k.token.token)
	}
	a.Signature = p.ident.cachedSign(k.nonce)
	a.Acks = k.acks
	k.send(what, rawpeer.Auth(a), e)
}

func (k *connection) sendAuthorize(list map[*peer]bool) {
	e := &sentFrame{list: true, listed: make(map[*peer]bool)}
	var keys [][]byte
	var what strings.Builder
	what.WriteString("Authorize")
	for _, p := range k.peer.space.phones {
		if list[p] {
			keys = append(keys, p.ident.Pub)
			e.listed[p] = true
			what.WriteString(" " + p.name)
		}
	}
	k.send(what.String(), rawpeer.Authorize(keys...), e)
}

func (k *connection) sendPairingStart(ttl uint32) {
	ns := k.peer.space
	w := &pairingWindow{connection: k, ttl: ttl, token: newToken(1<<32 + uint64(len(ns.windows)) + uint64(ns.index)<<16), admitted: make(map[*connection]bool)}
	ns.windows = append(ns.windows, w)
	k.send("PairingStart", rawpeer.PairingStart(w.token, ttl), &sentFrame{window: w})
}

func (k *connection) sendPairingStop() {
	k.send("PairingStop", rawpeer.PairingStop(), &sentFrame{})
}

// sendInvalid sends a frame that is malformed or not allowed for this peer.
func (k *connection) sendInvalid() {
	p := k.peer
	f := &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_AuthOk{AuthOk: &skaldpb.AuthOk{}}}
	switch k.world.e.Rand.IntN(4) {
	case 0:
		f = rawpeer.Auth(&skaldpb.Auth{})
	case 1:
		if !p.agent { // a phone that authorises itself
			f = rawpeer.Authorize(p.ident.Pub)
		}
	case 2:
		f = rawpeer.Authorize(p.ident.Pub[:31])
	}
	k.send("nonsense", f, &sentFrame{invalid: true})
}

func (k *connection) sendPresenceRequest() {
	k.send("PresenceRequest", rawpeer.PresenceRequest(), &sentFrame{})
}
