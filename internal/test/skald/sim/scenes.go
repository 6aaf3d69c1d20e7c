package sim

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"blindpost/internal/test/engine"
	"blindpost/shared/dialect/skald/skaldpb"
)

// Runs of the Lambda functions with a fault-heavy ("harsh") seed end with scripted races, called scenes, which
// package history first found. Each stalls one handler at the critical point, and the seed decides the rest.

func (w *world) harsh() bool { return w.e.Seed >= engine.Harsh }

// connected reports whether a peer has a connection on which it was admitted.
func (p *peer) connected() bool { return p.connection != nil && p.connection.authed }

// admit connects a peer, and reports whether no property has been violated.
func (w *world) admit(p *peer, role authRole) bool {
	p.connect(role)
	w.e.Rest(0)
	if p.connection == nil {
		w.e.Violate(propStuck, "%v could not connect in a calm world", p)
	}
	return !w.e.Failed()
}

func (w *world) runScriptedRaces() {
	if w.e.Plan.Mode != engine.Functions {
		return
	}
	ns := w.spaces[0]
	for _, scene := range []func(agent *connection, phone *peer){w.lateFrame, w.lateOffline, w.longList} {
		i := slices.IndexFunc(ns.phones, (*peer).connected)
		if i < 0 || !ns.agent.connected() || w.e.Failed() {
			return
		}
		scene(ns.agent.connection, ns.phones[i])
	}
}

// releaseHeld ends a scene, and waits long enough for a frame to be redelivered.
func (w *world) releaseHeld() {
	w.e.Hold(nil)
	w.e.Rest(5 * time.Second)
}

// lateFrame delays the last message of a phone's old connection until the new connection has stopped waiting
// for it. The message is then accepted, but posted slowly. The new connection's first message must not
// overtake it.
func (w *world) lateFrame(agent *connection, phone *peer) {
	if w.e.Plan.Loose {
		return // without a queue the end of a connection does not wait for its frames
	}
	defer w.releaseHeld()
	old := phone.connection
	old.sendMessage(agent.peer, w.e.Chance(500))
	late := w.messages[len(w.messages)-1]
	late.inTime = true
	w.e.Hold(func(t *engine.Task, _ []byte) bool { return connectionOf(t) == old })
	old.sock.HangUp()
	if !w.admit(phone, asClient) {
		return
	}
	next := phone.connection
	next.sendPresenceRequest() // its wait for the old connection times out
	w.e.Rest(0)
	until := time.Now().Add(olderConnWait - time.Second)
	w.e.Hold(func(t *engine.Task, post []byte) bool {
		return connectionOf(t) == old && post != nil && time.Now().Before(until)
	})
	w.e.Rest(0)
	next.sendMessage(agent.peer, w.e.Chance(500))
	w.e.Rest(0)
}

// lateOffline has a phone pair again and come back before the handler of its pairing says OFFLINE.
// That handler then dies. The others must still learn that the phone is online.
func (w *world) lateOffline(agent *connection, phone *peer) {
	w.e.Hold(func(t *engine.Task, post []byte) bool {
		var f skaldpb.RelayFrame
		return pairs(t, phone) && proto.Unmarshal(post, &f) == nil && f.GetPresenceEvent() != nil
	})
	w.pairAndReturn(agent, phone)
	if t := w.e.Held(); t != nil {
		t.DieAfterNext()
	}
	w.releaseHeld()
	w.checkQuiet()
}

// longList has a list replace all phones by one that has just paired. If it takes several steps,
// that phone connects when the list is noted and nothing of it is applied.
func (w *world) longList(agent *connection, phone *peer) {
	gr := w.model.group(phone.space.group)
	w.e.Hold(func(t *engine.Task, _ []byte) bool { return connectionOf(t) == agent && gr.recorded != nil })
	clear(agent.peer.list)
	w.pairAndReturn(agent, phone)
	w.releaseHeld()
}

// pairAndReturn has a phone pair again, get on the list and connect.
func (w *world) pairAndReturn(agent *connection, phone *peer) {
	agent.sendPairingStart(0)
	w.e.Rest(0)
	phone.pair()
	w.e.Rest(0)
	agent.peer.list[phone] = true
	agent.sendAuthorize(agent.peer.list)
	w.e.Rest(0)
	w.admit(phone, asClient)
}
