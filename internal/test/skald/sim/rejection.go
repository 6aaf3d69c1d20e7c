package sim

import (
	"slices"
	"time"

	"blindpost/internal/test/engine"
	"blindpost/shared/dialect/skald/skaldpb"
)

// The relay announces a pending phone with ClientPaired on each connection of the agent, until the agent
// accepts or rejects it. Skald has no frame for a rejection. The relay infers one when a connection without
// acknowledged delivery has received the announcement, and then omits the phone from an Authorize (a "list")
// other than its first. This file checks that rule.

// announcement is a ClientPaired, with the number of the phone's latest pairing at that time.
type announcement struct {
	phone *peer
	nth   int
}

func announcementOf(phone *peer) announcement {
	if phone == nil {
		return announcement{}
	}
	return announcement{phone, phone.pairings}
}

func (k *connection) hasRead(phone *peer) bool { return slices.Contains(k.read, announcementOf(phone)) }

// rejected checks a write after which a pending phone is not announced again.
func (w *world) rejected(t *engine.Task, m *member) {
	w.model.mailbox(m.mailboxID).rejected = w.e.Step
	k := connectionOf(t)
	list := frameOf(t)
	switch {
	case list == nil || !list.list || list.listed[m.peer] || k.peer != m.peer.space.agent:
		w.e.Violate(propAnnounce, "%v rejects %v, which no list of its agent omits", t, m.peer)
	case k.acks:
		w.e.Violate(propAnnounce, "%v rejects %v on a connection with acknowledged delivery", t, m.peer)
	case !slices.ContainsFunc(k.lists, func(other *sentFrame) bool { return other != list }):
		w.e.Violate(propAnnounce, "%v rejects %v by the first list of a connection", t, m.peer)
	case !k.mayHaveConfirmed(m.peer):
		w.e.Violate(propAnnounce, "%v rejects %v, of which this connection has not heard", t, m.peer)
	}
}

// mayHaveConfirmed reports whether the relay may assume that k has read the phone's ClientPaired.
// The functions can only infer that a post has arrived.
func (k *connection) mayHaveConfirmed(phone *peer) bool {
	if k.world.e.Plan.Mode == engine.Functions {
		return slices.Contains(k.announced, announcementOf(phone))
	}
	return k.hasRead(phone)
}

// isRepeat reports whether a ClientPaired is a repeated announcement rather than a mailbox entry.
// The handler of the connection's Auth posts those before it reads the mailbox.
func (k *connection) isRepeat(t *engine.Task, mark uint64) bool {
	_, drains := factsOf(t).mailboxRead[k.mailboxID]
	return mark == 0 || (connectionOf(t) == k && !drains)
}

// checkNotRejected checks that a repeated ClientPaired is not about a rejected phone.
func (w *world) checkNotRejected(t *engine.Task, f *skaldpb.ClientPaired) {
	m := w.model.memberOf(w.peerOf(f.GetClientEd25519Pub()))
	if m != nil && m.rejected && w.model.mailbox(m.mailboxID).rejected < t.Start {
		w.e.Violate(propAnnounce, "%v announces %v, which was rejected", t, m.peer)
	}
}

// reconnect gives an agent a new connection on which it decides nothing. It returns nil if that fails.
func (w *world) reconnect(agent *peer) *connection {
	agent.undecided = true
	agent.connection.sock.HangUp()
	w.e.Rest(0)
	if !w.admit(agent, asAgent) {
		return nil
	}
	return agent.connection
}

// checkAnnounced demands that a new connection hears of each phone that still awaits a decision.
func (w *world) checkAnnounced() {
	for _, ns := range w.spaces {
		waiting := slices.DeleteFunc(slices.Clone(ns.phones), func(p *peer) bool {
			m := w.model.memberOf(p)
			return m == nil || m.gen != w.model.group(ns.group).gen || m.status != "pending" || m.again || m.rejected
		})
		if len(waiting) == 0 || !ns.agent.connected() {
			continue
		}
		k := w.reconnect(ns.agent)
		for _, p := range waiting {
			if k != nil && !k.hasRead(p) {
				w.e.Violate(propAnnounce, "%v is not told of %v, which awaits a decision", k, p)
			}
		}
	}
}

// rejectAPhone has an agent reject a new phone as the published one does, and admit it after all.
func (w *world) rejectAPhone() {
	agent := w.spaces[0].agent
	phone := w.spaces[0].phones[0]
	if m := w.model.memberOf(phone); !agent.connected() || (m != nil && m.status == "pending") {
		return
	}
	declare := func() {
		w.e.Rest(5 * time.Second) // so that the list shows the functions what has arrived
		agent.connection.sendAuthorize(agent.list)
		w.e.Rest(0)
	}
	agent.undecided = true
	delete(agent.list, phone)
	declare()
	agent.connection.sendPairingStart(0)
	w.e.Rest(0)
	w.pairDuringAuthorize(phone)
	if w.e.Chance(500) { // the decision follows a repeated announcement
		agent.connection.sendPresenceRequest() // confirms the first
		w.e.Rest(0)
		if w.reconnect(agent) == nil {
			return
		}
	}
	declare()
	declare()
	wantsAgain := agent.connection.acks
	k := w.reconnect(agent)
	if k == nil {
		return
	}
	if again := k.hasRead(phone); again != wantsAgain {
		w.e.Violate(propAnnounce, "%v is told again of %v, which its lists have omitted: %t", k, phone, again)
	}
	agent.list[phone] = true
	declare()
	w.admit(phone, asClient)
}

// pairDuringAuthorize pairs a phone with the newest token. In the functions a list omits it before its ClientPaired is posted.
func (w *world) pairDuringAuthorize(phone *peer) {
	agent := phone.space.agent
	phone.pairing = w.dial(phone, asPairing)
	phone.pairing.token = phone.space.windows[len(phone.space.windows)-1]
	if w.e.Plan.Mode == engine.Functions {
		w.e.Hold(func(t *engine.Task, post []byte) bool { return pairs(t, phone) && post != nil })
		w.e.Rest(0)
		agent.connection.sendAuthorize(agent.list)
		w.e.Rest(0)
	}
	w.releaseHeld()
}
