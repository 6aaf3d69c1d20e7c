package sim

import (
	"cmp"
	"encoding/hex"
	"slices"

	"google.golang.org/protobuf/proto"

	"blindpost/internal/test/engine"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/table"
)

// This file checks pairing and authorisation. t is one run of a relay handler. Each pairing gives a phone a
// new mailbox. A "list" is the set of clients in an Authorize; the relay stores a long one first,
// and then applies it in several transactions.

// pairs reports whether t handles the pairing Auth of p.
func pairs(t *engine.Task, p *peer) bool {
	return frameOf(t) != nil && frameOf(t).window != nil && connectionOf(t).role == asPairing && connectionOf(t).peer == p
}

// stillPairedBy reports whether the phone's current membership stems from the pairing on k.
func (w *world) stillPairedBy(k *connection) bool {
	m := w.model.memberOf(k.peer)
	return m != nil && w.model.mailbox(m.mailboxID).by == k && m.gen == w.model.group(m.group).gen
}

// checkStoredClientPaired checks a ClientPaired that is stored in the agent's mailbox.
func (w *world) checkStoredClientPaired(t *engine.Task, e *entry, data []byte) {
	var f skaldpb.RelayFrame
	if proto.Unmarshal(data, &f) == nil {
		e.paired = w.peerOf(f.GetClientPaired().GetClientEd25519Pub())
	}
	if e.paired == nil || !e.mailbox.peer.agent || !pairs(t, e.paired) {
		w.e.Violate(propPairing, "%v owes %v a notice of a pairing that was none", t, e.mailbox.peer)
		return
	}
	e.nth = e.paired.pairings
}

// checkRepeatedClientPaired checks that the relay does not repeat ClientPaired for a phone that has paired
// again, because each notice resets the agent's counters. The exception is a phone that paired while t was
// running: the repeat may then be about its earlier pairing.
func (w *world) checkRepeatedClientPaired(t *engine.Task, f *skaldpb.ClientPaired) {
	if p := w.peerOf(f.GetClientEd25519Pub()); p != nil && w.e.Plan.Mode == engine.OneProcess {
		if m := w.model.memberOf(p); m != nil && m.again && w.model.mailbox(m.mailboxID).paired < t.Start {
			w.e.Violate(propTwice, "%v tells the agent once more that %v has paired again", t, p)
		}
	}
}

// checkOldPairingRemoved checks that a phone which has paired again has lost its old mailbox and connection.
func (w *world) checkOldPairingRemoved(t *engine.Task, p *peer) {
	for _, box := range w.model.mailboxes {
		if box.dead != "re-paired" || box.peer != p {
			continue
		}
		box.silent = cmp.Or(box.silent, w.e.Step)
		for _, e := range box.entries {
			if !e.expired() {
				w.e.Violate(propRevoked, "%v lets %v in, which has paired again, but %s still waits for it", t, p, e.describe())
				return
			}
		}
		if k := w.connection(box.conn); k != nil && k.sock.Open() && !k.sock.Denied() { // a job closes a denied connection later
			w.e.Violate(propRevoked, "%v lets %v in, which has paired again, but its connection %v is open", t, p, k)
		}
	}
}

// readClientPaired records that an agent has read ClientPaired. e is its mailbox entry, if it has one.
func (p *peer) readClientPaired(client *peer, e *entry) {
	switch {
	case client == nil:
	case e != nil:
		p.heard[client] = max(p.heard[client], e.nth)
	default:
		p.heard[client] = client.pairings
	}
}

// checkPairingOrder checks that the agent reads a phone's messages from an earlier pairing before ClientPaired,
// and those from the new pairing after it. Otherwise the agent would compare a message's counter with that of
// the wrong pairing.
func (p *peer) checkPairingOrder(k *connection, m *message) {
	w := p.world
	box := w.model.mailboxes[m.sock.mailboxID]
	if !p.agent || box == nil || w.e.Plan.Mode != engine.OneProcess {
		return
	}
	if heard := p.heard[m.from]; box.nth != heard {
		w.e.Violate(propOrder, "%v reads %v of pairing %d, and has read of pairing %d", k, m, box.nth, heard)
	}
}

// listWritten records an Authorize that the relay has stored to apply it in steps. checkLists clears it.
func (w *world) listWritten(t *engine.Task, o *table.Op, agent *member) {
	raw, ok := o.Set["x.list"]
	if !ok {
		return
	}
	gr := w.model.group(agent.group)
	if frameOf(t) == nil || !frameOf(t).list || connectionOf(t).peer != agent.peer || gr.recorded != nil {
		w.e.Violate(propRevoked, "%v notes a list that nobody has sent, or over another one", t)
		return
	}
	gr.recorded = &recordedList{allowed: make(map[*peer]bool), step: w.e.Step, crashes: w.crashes}
	for keys := raw.Raw(); len(keys) >= 32; keys = keys[32:] {
		gr.recorded.allowed[w.peerOfHex(hex.EncodeToString(keys[:32]))] = true
	}
}

// checkWholeList checks that the write which stores or applies a list includes every listed phone that has
// paired by then.
func (w *world) checkWholeList(t *engine.Task, ops []table.Op) {
	if s := frameOf(t); s == nil || !s.list {
		return
	}
	ns := connectionOf(t).peer.space
	gr := w.model.group(ns.group)
	notes := ops[0].Set["x.list"].Kind() != 0 && gr.recorded != nil
	applies := gr.recorded == nil && slices.ContainsFunc(ops, func(o table.Op) bool {
		return isMember(o.Key) && (o.Action == table.Delete || o.Set["st"].Kind() != 0)
	})
	for _, p := range ns.phones {
		m := w.model.memberOf(p)
		if m != nil && m.gen == gr.gen && frameOf(t).listed[p] && ((notes && !gr.recorded.allowed[p]) || (applies && m.status != "authorised")) {
			w.e.Violate(propRevoked, "%v misses %v, which is on the list and has paired", t, p)
		}
	}
}

// checkLists checks that a stored list was fully applied before the relay deleted it.
func (w *world) checkLists(t *engine.Task) {
	for _, ns := range w.spaces {
		gr := w.model.groups[ns.group]
		if gr == nil || gr.recorded == nil {
			continue
		}
		root := w.model.members[gr.root]
		if root != nil && root.list != "" {
			continue
		}
		for _, p := range ns.phones {
			m := w.model.memberOf(p)
			if root == nil || m == nil || m.gen != gr.gen || (m.status == "authorised") == gr.recorded.allowed[p] {
				continue
			}
			w.e.Violate(propRevoked, "%v takes the list away, but %v is %s (on the list: %t)", t, p, m.status, gr.recorded.allowed[p])
		}
		gr.recorded = nil
	}
}

// checkNotRevokedByList checks that a joining phone is not revoked by a list that was stored earlier.
func (w *world) checkNotRevokedByList(t *engine.Task, m *member) {
	if n := w.model.group(m.group).recorded; n != nil && m.role == "client" && !n.allowed[m.peer] && n.step < t.Start {
		w.e.Violate(propRevoked, "%v lets %v in, which a list revokes", t, m.peer)
	}
}

// checkResumed checks that a restarted relay finishes applying a stored list before it admits anybody.
func (w *world) checkResumed(t *engine.Task, k *connection) {
	gr := w.model.groups[k.peer.space.group]
	if gr != nil && gr.recorded != nil && w.e.Plan.Mode == engine.OneProcess && gr.recorded.crashes < w.crashes {
		w.e.Violate(propRevoked, "%v lets %v in, and the list of the process before is not finished", t, k)
	}
}
