package sim

import (
	"slices"
	"strings"
	"time"

	"blindpost/internal/test/engine"
	"blindpost/shared/table"
)

// This file checks each write of the relay to a member's item as it takes effect. t is the handler that
// writes. A member's epoch grows with each connection. A "fence" (the attribute "f."
// plus a sender's mailbox id) is the newest epoch from which a recipient has got a message; older ones are then
// refused. connState is 1 while the mailbox is being delivered, and 2 afterwards.

// Wrote applies a task's writes to the model and checks them. Members come first, because the
// checks of a mailbox use the member's new state.
func (w *world) Wrote(t *engine.Task, ops []table.Op) {
	w.checkLateCommand(t, ops)
	recordMarkedFrame(t, ops)
	for i := range ops {
		o := &ops[i]
		group, ok := strings.CutPrefix(o.Key.Partition, groupPrefix)
		if !ok || o.Action == table.Check {
			continue
		}
		switch {
		case strings.HasPrefix(o.Key.Sort, memberSort):
			w.memberWritten(t, o)
		case o.Key.Sort == windowSort:
			w.windowWritten(t, group, o)
		case o.Key.Sort == rootSort:
			w.model.group(group).hasRoot = o.Action != table.Delete
		}
	}
	w.checkWholeList(t, ops)
	w.checkLists(t)
	touched := make(map[*mailbox]bool, 2)
	for i := range ops {
		o := &ops[i]
		id, ok := strings.CutPrefix(o.Key.Partition, mailboxPrefix)
		if !ok {
			continue
		}
		box := w.model.mailbox(id)
		touched[box] = true
		switch o.Action {
		case table.Put:
			w.entryPut(t, box, o)
		case table.Delete:
			w.entryDeleted(t, box, entrySeq(o.Key), ops[len(ops)-1].Add["sm"] < 0)
		}
	}
	for box := range touched {
		w.checkCounters(t, box)
	}
	w.checkTotals(t)
}

// recordMarkedFrame records that t has added its message's frame to the connection's list of handled frames, "dn".
func recordMarkedFrame(t *engine.Task, ops []table.Op) {
	frame := frameOf(t)
	if frame == nil || frame.msg == nil {
		return
	}
	for _, o := range ops {
		_, setsList := o.Set["dn"]
		_, savesWholeRecord := o.Set["d"] // that only repeats the list
		if o.Key.Partition == connPrefix+string(t.Socket.ID) && setsList && !savesWholeRecord {
			frame.msg.markedBy = factsOf(t)
		}
	}
}

// memberWritten checks what a task has done to a member.
func (w *world) memberWritten(t *engine.Task, o *table.Op) {
	g := &w.model
	old := g.members[o.Key]
	now := g.readMember(o.Key)
	if now == nil {
		delete(g.members, o.Key)
		if old != nil {
			w.memberGone(t, old)
		}
		return
	}
	g.members[o.Key] = now
	w.listWritten(t, o, now)
	if now.peer == nil {
		w.e.Violate(propPairing, "%v has made a member with a key that no peer has", t)
		return
	}
	if old == nil || old.mailboxID != now.mailboxID {
		if old != nil {
			w.memberGone(t, old)
		}
		w.memberMade(t, now)
		old = nil
	}
	box := g.mailbox(now.mailboxID)
	if old != nil {
		w.memberChanged(t, box, old, now)
	}
	if now.role == "client" && now.status == "authorised" && (old == nil || old.status != "authorised") {
		w.authorised(t, now)
	}
	if now.rejected && box.rejected == 0 {
		w.rejected(t, now)
	}
	if now.role == "client" && now.conn != "" && now.status != "authorised" {
		w.e.Violate(propRevoked, "%v: %v is connected but not authorised", t, now.peer)
	}
	for _, name := range o.Remove {
		if id, ok := strings.CutPrefix(name, "f."); ok {
			if w.model.mailbox(id).dead == "" {
				w.e.Violate(propOrder, "%v: %v forgets a sender that is still there", t, now.peer)
			}
			delete(box.fences, id)
		}
	}
	for name, v := range o.Set {
		if id, ok := strings.CutPrefix(name, "f."); ok {
			if was := box.fences[id]; was > v.Num() {
				w.e.Violate(propOrder, "%v: the fence of %v for mailbox %s goes back from %d to %d", t, now.peer, id, was, v.Num())
			} else if was < v.Num() && connectionOf(t) != nil && id == connectionOf(t).mailboxID {
				w.checkWaitedForOlderConn(t)
			}
			box.fences[id] = v.Num()
		}
	}
}

func (w *world) memberMade(t *engine.Task, m *member) {
	box := w.model.mailbox(m.mailboxID)
	if box.peer != nil {
		w.e.Violate(propLoss, "%v: %v has got the mailbox of %v", t, m.peer, box.peer)
	}
	box.owner = m.key
	box.peer = m.peer
	gr := w.model.group(m.group)
	if m.role == "agent" {
		gr.root = m.key
		gr.gen = m.gen
		gr.idle = w.e.Now()
		gr.accepted = 0
		gr.mayMiss = 0
		return
	}
	if m.status == "authorised" {
		w.e.Violate(propRevoked, "%v has made %v authorised without asking the agent", t, m.peer)
	}
	m.peer.pairings++
	m.peer.space.pairings++
	box.nth = m.peer.pairings
	box.by = connectionOf(t)
	box.paired = w.e.Step
	if !pairs(t, m.peer) {
		w.e.Violate(propPairing, "%v has made %v a member, which had not asked for it", t, m.peer)
	}
}

// memberGone checks that there was a reason to delete or replace a member, and records it.
func (w *world) memberGone(t *engine.Task, m *member) {
	box := w.model.mailbox(m.mailboxID)
	box.conn = m.conn
	gr := w.model.group(m.group)
	w.excuseUncounted(t, box, gr)
	switch {
	case m.gen != gr.gen || (gr.root == m.key && frameOf(t) == nil) || (gr.root == m.key && connectionOf(t).peer == m.peer):
		box.dead = "namespace deleted"
	case w.model.members[gr.root] == nil:
		box.dead = "namespace deleted"
	case frameOf(t) != nil && frameOf(t).list && !frameOf(t).listed[m.peer] && connectionOf(t).peer == m.peer.space.agent && m.status == "authorised":
		box.dead = "revoked"
	case t.What == "call" && t.Kind == revokeCall(m.peer):
		box.dead = "revoked"
		factsOf(t).revoked = box
		m.peer.space.revocations++
		m.peer.revocation = m.peer.space.revocations
		gr.outlived = later(gr.outlived, m.seen)
		if m.conn != "" {
			gr.outlived = later(gr.outlived, w.e.Now())
		}
	case gr.recorded != nil && !gr.recorded.allowed[m.peer] && m.status == "authorised":
		box.dead = "revoked"
	case m.status == "authorised" && pairs(t, m.peer):
		box.dead = "re-paired"
	case m.status == "pending":
		box.dead = "paired again"
	default:
		w.e.Violate(propLoss, "%v has deleted %v (%s), which nobody has asked for", t, m.peer, m.status)
		box.dead = "no reason"
	}
	if gr.root == m.key {
		w.namespaceGone(t, m, gr)
	}
	if m.conn != "" {
		m.peer.cutOff = true
		w.presenceChanged(t, m.peer, m, false)
	}
}

// namespaceGone checks that a deleted namespace had really expired.
func (w *world) namespaceGone(t *engine.Task, root *member, gr *group) {
	for _, m := range w.model.members {
		if m.gen != root.gen || m.group != root.group || m.conn == "" {
			continue
		}
		// An admission may race with the deletion, and its connection is then closed.
		if k := w.connection(m.conn); k != nil && k.sock.Open() && k.joinedAt.Before(t.Begun) {
			w.e.Violate(propExpiry, "%v has deleted the namespace although %v is connected", t, m.peer)
		}
	}
	if !w.e.SetBack() && w.e.Now().Sub(gr.idle) < namespaceTTL {
		w.e.Violate(propExpiry, "%v has deleted the namespace after %v without a connection", t, w.e.Now().Sub(gr.idle))
	}
}

// memberChanged checks an update of an existing member.
func (w *world) memberChanged(t *engine.Task, box *mailbox, old, now *member) {
	if now.epoch < old.epoch || now.tail < old.tail {
		w.e.Violate(propOrder, "%v: numbers of %v go back: epoch %d to %d, tail %d to %d", t, now.peer, old.epoch, now.epoch, old.tail, now.tail)
	}
	if old.status == "authorised" && now.status != old.status {
		w.e.Violate(propRevoked, "%v has taken the authorisation of %v away without revoking it", t, now.peer)
	}
	if old.suspended && !now.suspended {
		gr := w.model.group(now.group)
		gr.outlived = later(gr.outlived, w.e.Now())
	}
	if old.conn == now.conn {
		if k := w.connection(now.conn); k != nil && old.connState == 2 && now.connState == 1 {
			k.reopened = true
		}
		if now.conn != "" && old.connState == 1 && now.connState == 2 {
			w.checkDrained(t, box, now)
		}
		return
	}
	if now.conn == "" {
		k := w.connection(old.conn)
		if k != nil && k.sock.Open() && !k.sock.Denied() {
			w.e.Violate(propPresence, "%v has taken %v offline, whose connection %v is open", t, now.peer, k)
		}
		w.presenceChanged(t, now.peer, now, false)
		return
	}
	k := connectionOf(t)
	switch {
	case k == nil || k.sock.ID != now.conn || k.peer != now.peer || k.role == asPairing:
		w.e.Violate(propPresence, "%v has made %s the connection of %v", t, now.conn, now.peer)
		return
	case now.epoch <= old.epoch:
		w.e.Violate(propOrder, "%v: %v joins with epoch %d after %d", t, now.peer, now.epoch, old.epoch)
	}
	// After a clock jump, a namespace may expire during an admission. That peer is refused at its next frame.
	if gr := w.model.group(now.group); !w.e.Leapt(namespaceTTL) && (now.gen != gr.gen || w.model.members[gr.root] == nil) {
		w.e.Violate(propExpiry, "%v lets %v into a namespace that is gone", t, now.peer)
	}
	w.checkNotRevokedByList(t, now)
	k.mailboxID = now.mailboxID
	k.epoch = now.epoch
	k.joinedAt = time.Now()
	k.joins++
	w.recordTakeover(k, old.conn)
	if old.conn == "" {
		w.checkNamespaceNotExpired(t, now)
	}
	if old.conn == "" || w.e.Gone(old.conn) {
		w.presenceChanged(t, now.peer, now, true)
	}
}

// olderConnWait is how long the frames of a connection wait for those of the one before.
const olderConnWait = 3 * time.Second

// replacedAt returns when the peer's next connection joined. From then on, newer connections wait
// for the remaining frames of o.
func (w *world) replacedAt(o *connection) time.Time {
	at := time.Now()
	for _, k := range w.connections {
		if k.peer == o.peer && k.mailboxID == o.mailboxID && k.epoch > o.epoch && k.joinedAt.Before(at) {
			at = k.joinedAt
		}
	}
	return at
}

// checkWaitedForOlderConn checks a connection's first message to a member. From then on the relay refuses
// the queued messages of the sender's older connections, so it must have waited for them.
func (w *world) checkWaitedForOlderConn(t *engine.Task) {
	k := connectionOf(t)
	if w.e.Plan.Mode == engine.OneProcess || w.e.Plan.Loose || time.Since(k.joinedAt) >= olderConnWait {
		return
	}
	// Look for an older connection of the same peer that was replaced less than olderConnWait ago and still has a
	// queued message.
	for _, o := range w.connections {
		if o.peer != k.peer || o.mailboxID != k.mailboxID || o.epoch >= k.epoch || time.Since(w.replacedAt(o)) >= olderConnWait {
			continue
		}
		if o.sock.Denied() {
			continue // a job ended it as lost, and that job may overtake its frames
		}
		// A clock jump may have expired the records of the connections.
		if slices.ContainsFunc(w.connections, func(p *connection) bool { return p.peer == o.peer && p.epoch >= o.epoch && p.forgotten() }) {
			continue
		}
		for _, about := range o.sock.Waiting() {
			if s, ok := about.(*sentFrame); ok && s.msg != nil && !o.sock.PastEnd(s) {
				w.e.Violate(propLoss, "%v: %v speaks before %v of %v is handled, which is refused now", t, k, s.msg, o)
				return
			}
		}
	}
}

// checkNamespaceNotExpired checks that a member is not admitted to an expired namespace.
func (w *world) checkNamespaceNotExpired(t *engine.Task, m *member) {
	gr := w.model.group(m.group)
	if root := w.model.members[gr.root]; root != nil && root.suspended {
		return // it does not expire
	}
	last := later(gr.idle, gr.outlived)
	for _, o := range w.model.members {
		if o.group != m.group || o.gen != m.gen {
			continue
		}
		if o.conn != "" && o != m {
			return
		}
		last = later(last, o.seen)
	}
	if !w.e.SetBack() && !t.At.Before(last.Add(namespaceTTL)) && last.Before(t.At) {
		w.e.Violate(propExpiry, "%v is admitted to a namespace that nobody has been connected to since %v", t, last)
	}
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// authorised checks that the agent has asked to authorise a client.
func (w *world) authorised(t *engine.Task, m *member) {
	if n := w.model.group(m.group).recorded; n != nil && n.allowed[m.peer] {
		return
	}
	if frameOf(t) == nil || !frameOf(t).list || !frameOf(t).listed[m.peer] || connectionOf(t).peer != m.peer.space.agent {
		w.e.Violate(propRevoked, "%v has authorised %v, which the agent has not asked for", t, m.peer)
	}
}

// presenceChanged records the presence event that the other members must eventually get.
func (w *world) presenceChanged(t *engine.Task, p *peer, m *member, online bool) {
	factsOf(t).touched = append(factsOf(t).touched, p)
	for _, o := range w.model.members {
		if o.group != m.group || o.gen != m.gen || o.peer == p || o.conn == "" {
			continue
		}
		if k := w.connection(o.conn); k != nil && !k.sock.Closed() {
			k.want[p] = online
		}
	}
}
