package sim

import (
	"time"

	"blindpost/internal/test/engine"
)

// Finish ends a simulated run. With the faults off, it reconnects all peers, and checks that every accepted
// message has arrived. Remainders of the seed select a share of the runs for further scripted races.
func (w *world) Finish() {
	w.e.Rest(0)
	w.e.Quickly(w.finish)
	switch {
	case w.plan.expiry || w.e.Failed():
	case w.plan.acks != 0: // the scripted races assume no acknowledged delivery
	case w.e.Seed%16 == 1:
		w.racePairingWithList()
	case w.harsh():
		w.runScriptedRaces()
	}
	if w.plan.expiry || w.e.Failed() {
		return
	}
	w.e.Quickly(w.checkAnnounced)
	if w.e.Seed%8 == 3 && !w.e.Failed() {
		w.rejectAPhone()
	}
}

func (w *world) finish() {
	w.e.Settle()
	w.settleAcks()
	if w.e.Plan.Mode == engine.Functions && !w.e.Failed() {
		// Wait for the sweeper to find lost connections, and for the jobs that were
		// scheduled before the clock was set back.
		w.e.Pass(35*time.Minute + max(0, w.e.Latest().Sub(w.e.Now())))
		w.e.Settle()
	}
	steps := []func(){w.checkQuiet, w.checkSuspended, w.resumeAll, w.reconnectAll, w.checkDelivered, func() { w.model.compare("at the end") }}
	if p := w.e.Plan; p.Mode == engine.Functions && p.Counts && w.e.Seed%4 == 0 {
		steps = append(steps, w.sendToVanishedPhone)
	}
	if w.plan.acks != 0 && w.e.Seed%2 == 1 {
		steps = append(steps, w.suspendedTab)
	}
	if w.plan.operator && w.e.Seed%4 == 2 {
		steps = append(steps, w.closeVanished)
	}
	if w.plan.expiry {
		steps = append(steps, w.expireNamespaces)
	}
	for _, step := range steps {
		if !w.e.Failed() {
			step()
		}
	}
}

// checkReplaced checks that a peer which only listens is not left on a replaced connection.
func (w *world) checkReplaced() {
	if w.e.Plan.Mode == engine.Functions && w.e.SetBack() {
		return // the sweeper comes later
	}
	for _, k := range w.connections {
		m := w.model.memberOf(k.peer)
		if k.joins == 0 || !k.sock.Open() || !k.sock.Attached() || k.sock.MayBeStranded() {
			continue
		}
		if (m != nil && k.mailboxID == m.mailboxID && k.sock.ID != m.conn) || (m == nil && k.sock.Denied()) {
			w.e.Violate(propPresence, "%v is open, and the relay speaks to another one or to none", k)
			return
		}
	}
}

// checkQuiet checks presence, pushes and mailboxes once the world is at rest, before the peers reconnect.
func (w *world) checkQuiet() {
	w.checkReplaced()
	for _, p := range w.peers {
		m := w.model.memberOf(p)
		if m == nil {
			continue
		}
		if !w.model.online(m) {
			w.checkWoken(p, m)
			continue
		}
		k := w.connection(m.conn)
		if k != nil && k.sock.Closed() && w.e.Plan.Mode == engine.Functions && !w.e.SetBack() {
			w.e.Violate(propPresence, "%v counts as connected by %v, which the front has closed", p, k)
			return
		}
		if k == nil || k.sock.Closed() || !k.sock.Attached() || k.sock.MayBeStranded() {
			continue
		}
		if m.connState != 2 { // 2 means that the mailbox has been drained
			w.e.Violate(propStuck, "%v is connected by %v and at rest, but its mailbox is not open and nobody empties it", p, k)
			return
		}
		for _, e := range w.model.mailboxes[m.mailboxID].entries {
			if e.expired() || (!k.acks && ((e.msg != nil && (e.msg.received || e.msg.lost)) || (w.e.Plan.Mode == engine.Functions && e.posted))) {
				continue
			}
			w.e.Violate(propStuck, "%v is connected by %v and at rest, but %s waits in its mailbox", p, k, e.describe())
			return
		}
		// The last presence event about each other member must match that member's real state.
		for other, want := range k.want {
			was, told := k.view[other]
			if told && was == want {
				continue
			}
			if !want && w.e.Plan.Mode == engine.Functions && w.e.SetBack() {
				continue // the sweeper comes later
			}
			w.e.Violate(propPresence, "%v by %v was last told %q about %v, which is %s", p, k, lastPresence(was, told), other, onOff(want))
			return
		}
	}
}

// checkWoken checks that an offline phone was sent a push after each message that waits for it.
func (w *world) checkWoken(p *peer, m *member) {
	w.checkWokenFor(p, m, "is offline", func(*entry) bool { return true })
}

func (w *world) checkWokenFor(p *peer, m *member, state string, counts func(*entry) bool) {
	if p.agent || m.pushToken == "" {
		return
	}
	box := w.model.mailboxes[m.mailboxID]
	for _, e := range box.entries {
		switch {
		case e.conn != "" || e.expired() || p.pushed >= e.put || (e.msg != nil && !e.msg.accepted) || !counts(e):
		default:
			w.e.Violate(propWake, "%v %s, %s waits for it, and nobody has woken it", p, state, e.describe())
			return
		}
	}
}

func lastPresence(online, told bool) string {
	if !told {
		return "nothing"
	}
	return onOff(online)
}

// reconnectAll connects all peers that are members, and has each of them send
// one more message to each other.
func (w *world) reconnectAll() {
	w.e.Trace("everybody comes back")
	w.plan.perIP = 0
	w.plan.perMinute = 0
	if w.e.Plan.Mode == engine.Functions {
		// A crash between posting and deleting leaves an entry in the mailbox until the next
		// connection. Such entries could fill a tiny mailbox.
		w.plan.cap = 200
	}
	for _, in := range w.instances {
		w.limit(in)
	}
	for _, p := range w.peers {
		// Only a new connection gets what a handler that has crashed left behind.
		if p.connection != nil && (w.e.Plan.Mode == engine.Functions || w.e.Chance(500)) {
			p.connection.sock.HangUp()
		}
	}
	w.e.Settle()
	for range 3 {
		for _, p := range w.peers {
			m := w.model.memberOf(p)
			if p.connection == nil && (p.agent || (m != nil && m.status == "authorised")) {
				if p.agent {
					p.connect(asAgent)
				} else {
					p.connect(asClient)
				}
				w.e.Rest(0)
			}
		}
		w.emptyOutboxes()
		w.e.Settle()
		if w.e.Failed() {
			return
		}
	}
	// Each connected member now sends a message to every other, and all of these must arrive.
	before := len(w.messages)
	for _, p := range w.peers {
		// An Authorize that has failed after its write, without AuthorizeOk, leaves the close to the next
		// list or the sweeper. The revoked phone is rightly refused meanwhile.
		if !p.agent && w.model.memberOf(p) == nil && w.e.Faults() > 0 {
			continue
		}
		for _, q := range p.space.members() {
			if p.connection == nil || !p.connection.authed {
				break
			}
			m := w.model.memberOf(q)
			if q != p && m != nil && (q.agent || m.status == "authorised") {
				p.connection.sendMessage(q, false)
				w.e.Rest(0)
			}
		}
	}
	w.e.Settle()
	for _, m := range w.messages[before:] {
		if !m.received && !w.e.Failed() {
			w.e.Violate(propStuck, "in a calm world with everybody connected, %v has not arrived", m)
		}
	}
}

// checkDelivered checks that every accepted message has arrived, once all peers are connected and at rest.
func (w *world) checkDelivered() {
	for _, p := range w.peers {
		m := w.model.memberOf(p)
		if m == nil || (!p.agent && m.status != "authorised") {
			continue
		}
		k := w.connection(m.conn)
		if k == nil || k.sock.Closed() || m.connState != 2 {
			w.e.Violate(propStuck, "%v cannot connect in a calm world (connection %q, state %d)", p, m.conn, m.connState)
			return
		}
		for _, e := range w.model.mailboxes[m.mailboxID].entries {
			if e.expired() || (w.e.Plan.Mode == engine.Functions && !k.acks && (e.posted || (e.msg != nil && (e.msg.received || e.msg.lost)))) {
				continue
			}
			w.e.Violate(propStuck, "%v is connected, but %s is still in its mailbox", p, e.describe())
			return
		}
	}
	for _, m := range w.messages {
		if m.live || m.received || m.lost || len(m.entries) == 0 {
			continue
		}
		gone := false
		for _, e := range m.entries {
			gone = gone || e.mailbox.dead != "" || e.expired()
		}
		if !gone {
			w.e.Violate(propLoss, "%v was accepted and has never arrived", m)
			return
		}
	}
}

// sendToVanishedPhone makes an agent keep sending to a phone whose network has vanished. The front
// counts that as activity, but the relay must not take it as proof of delivery. Chance alone gets
// here in one schedule of thousands.
func (w *world) sendToVanishedPhone() {
	for _, phone := range w.peers {
		agent := phone.space.agent
		if phone.agent || phone.connection == nil || agent.connection == nil || !agent.connection.authed {
			continue
		}
		phone.connection.sock.Lose()
		for n := 0; n < 4 && agent.connection != nil; n++ {
			agent.connection.sendMessage(phone, n > 0)
			w.e.Rest(50 * time.Second)
		}
		return
	}
}

// racePairingWithList has an agent change its list and its window while a phone pairs. In the functions
// the answer to the write of that pairing is lost. Chance alone gets here in one schedule of
// thousands.
func (w *world) racePairingWithList() {
	ns := w.spaces[0]
	agent := ns.agent
	phone := ns.phones[0]
	other := ns.phones[len(ns.phones)-1]
	k := agent.connection
	if k == nil || !k.authed {
		return
	}
	k.sendPairingStart(0)
	w.e.Rest(0)
	w.onMembers = func(t *engine.Task) {
		w.onMembers = nil
		t.Yield()
		w.e.Soon(func() {
			phone.pair()
			if phone.pairing != nil {
				phone.pairing.losesFirstAnswer = t.Redo()
			}
		})
	}
	agent.list[other] = !agent.list[other]
	agent.list[phone] = true
	k.sendAuthorize(agent.list)
	k.sendPairingStop()
	w.e.Rest(2 * time.Second)
}

// expireNamespaces ends all connections and lets the namespaces expire: nothing
// may remain of them.
func (w *world) expireNamespaces() {
	w.e.Trace("everybody leaves for good")
	for _, p := range w.peers {
		for _, k := range []*connection{p.connection, p.pairing} {
			if k != nil {
				k.sock.HangUp()
			}
		}
	}
	w.e.Settle()
	weeks := 3
	if w.e.SetBack() {
		weeks = 12 // what was due by the clock that was ahead comes later
	}
	for range weeks {
		if w.e.Failed() {
			return
		}
		w.e.Pass(namespaceTTL + time.Hour)
		w.e.Settle()
	}
	for _, ns := range w.spaces {
		if w.e.Failed() {
			return
		}
		if items := w.e.PeekAll(groupPrefix+ns.group, ""); len(items) > 0 {
			w.e.Violate(propExpiry, "weeks after the last connection, %s of namespace %d is still there", items[0].Key.Sort, ns.index)
		}
	}
}
