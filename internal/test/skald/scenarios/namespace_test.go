package scenarios

import (
	"fmt"
	"testing"

	"blindpost/internal/test/skald/rawpeer"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/gateway"
)

// member is the agent or a phone of a namespace.
type member struct {
	*rawpeer.Identity
	h *namespace
}

// namespace is the fixture for an agent and its phones.
type namespace struct {
	w      *world
	ns     rawpeer.Namespace
	agent  *member
	phones []*member
}

func (w *world) namespace() *namespace {
	w.T.Helper()
	h := &namespace{w: w}
	h.agent = h.member("agent")
	h.ns = h.agent.Namespace()
	return h
}

// namespaceWith returns a namespace with n paired, offline phones, and the connection of its agent.
func (w *world) namespaceWith(n int) (*namespace, *peer) {
	w.T.Helper()
	h := w.namespace()
	agent := h.agent.connect()
	for range n {
		h.pair(agent, h.phone())
	}
	return h, agent
}

func (h *namespace) member(name string) *member {
	h.w.T.Helper()
	m := &member{Identity: rawpeer.New(name), h: h}
	h.w.Secrets.Add("a key", m.Pub)
	h.w.Secrets.Add("a token", []byte(m.Token))
	return m
}

// phone makes a phone that is not paired.
func (h *namespace) phone() *member {
	h.w.T.Helper()
	return h.member(fmt.Sprint("phone ", len(h.phones)+1))
}

// dial connects without authenticating.
func (m *member) dial(l ...dialOptions) *peer {
	m.h.w.T.Helper()
	return m.h.w.dial(m.Name, append(l, dialOptions{})[0])
}

// auth returns the Auth of the member's role, without a signature.
func (m *member) auth() *skaldpb.Auth {
	if m == m.h.agent {
		return m.AsAgent()
	}
	return m.AsClient(m.h.ns)
}

// authenticate connects and answers the challenge.
func (m *member) authenticate(l ...dialOptions) *peer {
	m.h.w.T.Helper()
	p := m.dial(l...)
	p.Login(m, m.auth())
	return p
}

// connect connects and is admitted.
func (m *member) connect(l ...dialOptions) *peer {
	m.h.w.T.Helper()
	p := m.authenticate(l...)
	p.WantAuthOk(m.h.ns)
	return p
}

// dialPairing connects with a pairing token.
func (m *member) dialPairing(token []byte) *peer {
	m.h.w.T.Helper()
	p := m.dial()
	p.Login(m, m.AsPairing(m.h.ns, token))
	return p
}

// openWindow opens a pairing window and returns its token.
func (h *namespace) openWindow(agent *peer, ttl, want uint32) []byte {
	h.w.T.Helper()
	token := rawpeer.Random(32)
	h.w.Secrets.Add("a token", token)
	agent.send(rawpeer.PairingStart(token, ttl))
	agent.WantPairingReady(want)
	return token
}

// pair pairs a phone and authorises it.
func (h *namespace) pair(agent *peer, phone *member) {
	h.w.T.Helper()
	p := phone.dialPairing(h.openWindow(agent, 0, 300))
	p.WantAuthOk(h.ns)
	p.close()
	agent.WantClientPaired(phone)
	h.phones = append(h.phones, phone)
	h.authorize(agent)
}

// authorize sends the list of phones.
func (h *namespace) authorize(agent *peer) {
	h.w.T.Helper()
	agent.send(rawpeer.Authorize(keysOf(h.phones)...))
	agent.WantAuthorizeOk(len(h.phones))
}

func keysOf(members []*member) (keys [][]byte) {
	for _, m := range members {
		keys = append(keys, m.Pub)
	}
	return keys
}

// whoIsOnline returns who is online, as a set of keys.
func (p *peer) whoIsOnline() map[string]bool {
	p.w.T.Helper()
	online := map[string]bool{}
	for _, key := range p.AskPresence() {
		online[string(key)] = true
	}
	return online
}

// message returns a random stored message with size bytes of ciphertext.
func (w *world) message(size int) rawpeer.Content {
	m := rawpeer.Content{Ciphertext: rawpeer.Random(size), Nonce: rawpeer.Random(12)}
	w.Secrets.Add("a payload", m.Ciphertext[:min(size, 32)])
	w.Secrets.Add("a nonce", m.Nonce)
	return m
}

func (w *world) messages(n, size int) []rawpeer.Content {
	ms := make([]rawpeer.Content, n)
	for i := range ms {
		ms[i] = w.message(size)
	}
	return ms
}

// post sends a message. The caller reads the answer, if there is one.
func (p *peer) post(to *member, m rawpeer.Content) {
	p.w.T.Helper()
	p.send(m.To(to.Pub))
}

// TestBubble is a smoke test of the fixtures: one stored message is delivered.
func TestBubble(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(1)
		m := w.message(100)
		agent.post(h.phones[0], m)
		phone := h.phones[0].connect()
		phone.WantMessages(h.agent, m)
		agent.WantOnline(h.phones[0])
		phone.close()
		phone.wantEnd(gateway.CloseNormal)
		agent.WantOffline(h.phones[0])
		agent.wantNothing()
	})
}
