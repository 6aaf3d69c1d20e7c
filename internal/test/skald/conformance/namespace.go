package conformance

import (
	"context"
	"fmt"
	"testing"

	"blindpost/internal/test/skald/rawpeer"
	"blindpost/shared/dialect/skald/skaldpb"
)

// namespace is the fixture of one test: an agent's identity, with helpers that pair and authorise phones.
type namespace struct {
	t     *testing.T
	r     *relay
	agent *rawpeer.Identity
	ns    []byte
}

// namespace returns a fresh namespace, which the relay does not know yet.
func (r *relay) namespace(t *testing.T) *namespace {
	t.Helper()
	agent := newIdentity(r, fmt.Sprintf("agent%d", r.number()))
	return &namespace{t: t, r: r, agent: agent, ns: agent.Namespace()}
}

// dialAgent connects the agent.
func (h *namespace) dialAgent(options ...dialOptions) *peer {
	h.t.Helper()
	p := h.r.dial(h.t, h.agent.Name, options...)
	p.Login(h.agent, h.agent.AsAgent())
	p.WantAuthOk(h.ns)
	return p
}

// phone is a client of a namespace, paired or not.
type phone struct {
	*rawpeer.Identity
	namespace *namespace
}

// newPhone makes a phone that the relay has never heard of.
func (h *namespace) newPhone() *phone {
	return &phone{newIdentity(h.r, fmt.Sprintf("phone%d", h.r.number())), h}
}

// newToken makes a pairing token.
func (h *namespace) newToken() []byte {
	token := rawpeer.Random(32)
	h.r.secrets.Add("a pairing token", token)
	return token
}

// openWindow makes the agent open a pairing window, and returns the token.
func (h *namespace) openWindow(agent *peer) []byte {
	h.t.Helper()
	token := h.newToken()
	agent.send(rawpeer.PairingStart(token, 300))
	agent.WantPairingReady(300)
	return token
}

// pair introduces the phone with a token of its own. It is pending afterwards.
func (h *namespace) pair(agent *peer, ph *phone) {
	h.t.Helper()
	p := ph.dialPairing(h.openWindow(agent))
	p.WantAuthOk(h.ns)
	agent.WantClientPaired(ph)
	p.close()
}

// authorize declares exactly these phones, all of them paired, as the list.
func (h *namespace) authorize(agent *peer, phones ...*phone) {
	h.t.Helper()
	agent.send(rawpeer.Authorize(keysOf(phones)...))
	agent.WantAuthorizeOk(len(phones))
}

// revoke authorises only the phones in stay, and expects OFFLINE for those in online. The
// specification allows that before or after AuthorizeOk.
func (h *namespace) revoke(agent *peer, online []*phone, stay ...*phone) {
	h.t.Helper()
	agent.send(rawpeer.Authorize(keysOf(stay)...))
	h.wantRevoked(agent, online, len(stay))
}

// wantRevoked wants AuthorizeOk for n clients and OFFLINE for each of gone.
func (h *namespace) wantRevoked(agent *peer, gone []*phone, n int) {
	h.t.Helper()
	offline := make(map[string]bool)
	for _, ph := range gone {
		offline[string(ph.Pub)] = true
	}
	for ok := false; !ok || len(offline) > 0; {
		f := agent.want("AuthorizeOk and OFFLINE of the revoked")
		event := f.GetPresenceEvent()
		switch {
		case f.GetAuthorizeOk() != nil && !ok && int(f.GetAuthorizeOk().GetAuthorized()) == n:
			ok = true
		case event.GetStatus() == skaldpb.Status_STATUS_OFFLINE && offline[string(event.GetPubkey())]:
			delete(offline, string(event.GetPubkey()))
		default:
			agent.failUnexpected("AuthorizeOk and OFFLINE of the revoked", f)
		}
	}
}

func keysOf(phones []*phone) [][]byte {
	var keys [][]byte
	for _, ph := range phones {
		keys = append(keys, ph.Pub)
	}
	return keys
}

// phones makes n phones, paired and authorised, and replaces the list by them.
func (h *namespace) phones(agent *peer, n int) []*phone {
	h.t.Helper()
	var all []*phone
	for range n {
		ph := h.newPhone()
		h.pair(agent, ph)
		all = append(all, ph)
	}
	h.authorize(agent, all...)
	return all
}

// phone is like phones for a single phone.
func (h *namespace) phone(agent *peer) *phone {
	h.t.Helper()
	return h.phones(agent, 1)[0]
}

// dialPairing connects and asks to be paired; the caller reads the answer.
func (ph *phone) dialPairing(token []byte) *peer {
	ph.namespace.t.Helper()
	p := ph.namespace.r.dial(ph.namespace.t, ph.Name+" (pairing)")
	p.Login(ph, ph.AsPairing(ph.namespace.ns, token))
	return p
}

// authenticate connects as an authorised client; the caller reads the answer.
func (ph *phone) authenticate(options ...dialOptions) *peer {
	ph.namespace.t.Helper()
	p := ph.namespace.r.dial(ph.namespace.t, ph.Name, options...)
	p.Login(ph, ph.AsClient(ph.namespace.ns))
	return p
}

// dial connects as an authorised client. What is stored comes next.
func (ph *phone) dial(options ...dialOptions) *peer {
	ph.namespace.t.Helper()
	p := ph.authenticate(options...)
	p.WantAuthOk(ph.namespace.ns)
	return p
}

// dialSeen connects the phone, and expects each of the others to get ONLINE.
func (ph *phone) dialSeen(others ...*peer) *peer {
	ph.namespace.t.Helper()
	p := ph.dial()
	for _, other := range others {
		other.WantOnline(ph)
	}
	p.awaitLogin()
	return p
}

// awaitLogin waits until the handler of the login has returned: the relay answers a ping after
// that. The handler reads its member again after ONLINE, and repeats the OFFLINE of a removal that
// has come in between. That is correct, but the scenarios count events where a relay repeats none.
func (p *peer) awaitLogin() {
	p.t.Helper()
	if p.r.RepeatsPresence {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	if err := p.conn.Ping(ctx); err != nil {
		p.t.Fatalf("%s gets no pong: %v", p.name, err)
	}
}

// pairOnline connects an agent and one paired phone. It returns the namespace, the agent's
// connection, the phone and its connection.
func (r *relay) pairOnline(t *testing.T) (*namespace, *peer, *phone, *peer) {
	t.Helper()
	h := r.namespace(t)
	agent := h.dialAgent()
	ph := h.phone(agent)
	return h, agent, ph, ph.dialSeen(agent)
}

// leave closes the phone's connection, and expects each of the others to get OFFLINE.
func (ph *phone) leave(p *peer, others ...*peer) {
	ph.namespace.t.Helper()
	p.close()
	for _, other := range others {
		other.WantOffline(ph)
	}
}
