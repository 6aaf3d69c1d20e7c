package sim

import (
	"slices"
	"strings"
	"time"

	"blindpost/shared/proof/engine"
	"blindpost/shared/table"
)

// Wrote shows the model what a task has written. Members come first,
// since what happens to a lane is judged by the member after the step.
func (w *world) Wrote(t *engine.Task, ops []table.Op) {
	w.checkLateCommand(t, ops)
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
			w.ghost.group(group).hasRoot = o.Action != table.Delete
		}
	}
	w.checkWholeList(t, ops)
	w.checkLists(t)
	touched := make(map[*lane]bool, 2)
	for i := range ops {
		o := &ops[i]
		id, ok := strings.CutPrefix(o.Key.Partition, lanePrefix)
		if !ok {
			continue
		}
		l := w.ghost.lane(id)
		touched[l] = true
		switch o.Action {
		case table.Put:
			w.entryPut(t, l, o)
		case table.Delete:
			w.entryDeleted(t, l, laneSeq(o.Key))
		}
	}
	for l := range touched {
		w.checkCounters(t, l)
	}
}

// memberWritten judges what a task has done to a member.
func (w *world) memberWritten(t *engine.Task, o *table.Op) {
	g := &w.ghost
	old, now := g.members[o.Key], g.readMember(o.Key)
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
	if old == nil || old.lane != now.lane {
		if old != nil {
			w.memberGone(t, old)
		}
		w.memberMade(t, now)
		old = nil
	}
	l := g.lane(now.lane)
	if old != nil {
		w.memberChanged(t, l, old, now)
	}
	if now.role == "client" && now.st == "authorised" && (old == nil || old.st != "authorised") {
		w.authorised(t, now)
	}
	if now.rejected && l.rejected == 0 {
		w.rejected(t, now)
	}
	if now.role == "client" && now.conn != "" && now.st != "authorised" {
		w.e.Violate(propRevoked, "%v: %v is connected but not authorised", t, now.peer)
	}
	for _, name := range o.Remove {
		if id, ok := strings.CutPrefix(name, "f."); ok {
			if w.ghost.lane(id).dead == "" {
				w.e.Violate(propOrder, "%v: %v forgets a sender that is still there", t, now.peer)
			}
			delete(l.fences, id)
		}
	}
	for name, v := range o.Set {
		if id, ok := strings.CutPrefix(name, "f."); ok {
			if was := l.fences[id]; was > v.Num() {
				w.e.Violate(propOrder, "%v: the fence of %v for lane %s goes back from %d to %d", t, now.peer, id, was, v.Num())
			} else if was < v.Num() && lineOf(t) != nil && id == lineOf(t).lane {
				w.checkTurnOfConn(t)
			}
			l.fences[id] = v.Num()
		}
	}
}

func (w *world) memberMade(t *engine.Task, m *member) {
	l := w.ghost.lane(m.lane)
	if l.peer != nil {
		w.e.Violate(propLoss, "%v: %v has got the mailbox of %v", t, m.peer, l.peer)
	}
	l.owner, l.peer = m.key, m.peer
	gr := w.ghost.group(m.group)
	if m.role == "agent" {
		gr.root, gr.gen, gr.idle = m.key, m.gen, w.e.Now()
		return
	}
	if m.st == "authorised" {
		w.e.Violate(propRevoked, "%v has made %v authorised without asking the agent", t, m.peer)
	}
	m.peer.pairings++
	m.peer.space.pairings++
	l.nth, l.by = m.peer.pairings, lineOf(t)
	l.paired = w.e.Step
	if !pairs(t, m.peer) {
		w.e.Violate(propPairing, "%v has made %v a member, which had not asked for it", t, m.peer)
	}
}

// memberGone judges that a member is deleted, or replaced by a new incarnation.
func (w *world) memberGone(t *engine.Task, m *member) {
	l := w.ghost.lane(m.lane)
	l.conn = m.conn
	gr := w.ghost.group(m.group)
	switch {
	case m.gen != gr.gen || gr.root == m.key && saidOf(t) == nil || gr.root == m.key && lineOf(t).peer == m.peer:
		l.dead = "namespace deleted"
	case w.ghost.members[gr.root] == nil:
		l.dead = "namespace deleted"
	case saidOf(t) != nil && saidOf(t).list && !saidOf(t).listed[m.peer] && lineOf(t).peer == m.peer.space.agent && m.st == "authorised":
		l.dead = "revoked"
	case t.What == "call" && t.Kind == revokeCall(m.peer):
		l.dead, factsOf(t).revoked = "revoked", l
		m.peer.space.revocations++
		if gr.outlived = later(gr.outlived, m.seen); m.conn != "" {
			gr.outlived = later(gr.outlived, w.e.Now())
		}
	case gr.noted != nil && !gr.noted.stay[m.peer] && m.st == "authorised":
		l.dead = "revoked"
	case m.st == "authorised" && pairs(t, m.peer):
		l.dead = "re-paired"
	case m.st == "pending":
		l.dead = "paired again"
	default:
		w.e.Violate(propLoss, "%v has deleted %v (%s), which nobody has asked for", t, m.peer, m.st)
		l.dead = "no reason"
	}
	if gr.root == m.key {
		w.namespaceGone(t, m, gr)
	}
	if m.conn != "" {
		m.peer.cutOff = true
		w.presenceChanged(t, m.peer, m, false)
	}
}

// namespaceGone judges that a namespace is deleted.
func (w *world) namespaceGone(t *engine.Task, root *member, gr *group) {
	for _, m := range w.ghost.members {
		if m.gen != root.gen || m.group != root.group || m.conn == "" {
			continue
		}
		// An admission may cross the end of the namespace. Its connection is closed then.
		if k := w.line(m.conn); k != nil && k.sock.Open() && k.joinedAt.Before(t.Begun) {
			w.e.Violate(propExpiry, "%v has deleted the namespace although %v is connected", t, m.peer)
		}
	}
	if !w.e.SetBack() && w.e.Now().Sub(gr.idle) < namespaceTTL {
		w.e.Violate(propExpiry, "%v has deleted the namespace after %v without a connection", t, w.e.Now().Sub(gr.idle))
	}
}

// memberChanged judges an update.
func (w *world) memberChanged(t *engine.Task, l *lane, old, now *member) {
	if now.ep < old.ep || now.tail < old.tail {
		w.e.Violate(propOrder, "%v: numbers of %v go back: epoch %d to %d, tail %d to %d", t, now.peer, old.ep, now.ep, old.tail, now.tail)
	}
	if old.st == "authorised" && now.st != old.st {
		w.e.Violate(propRevoked, "%v has taken the authorisation of %v away without revoking it", t, now.peer)
	}
	if old.conn == now.conn {
		if k := w.line(now.conn); k != nil && old.cs == 2 && now.cs == 1 {
			k.reopened = true
		}
		if now.conn != "" && old.cs == 1 && now.cs == 2 {
			w.checkDrained(t, l, now)
		}
		return
	}
	if now.conn == "" {
		k := w.line(old.conn)
		if k != nil && k.sock.Open() && !k.sock.Denied() {
			w.e.Violate(propPresence, "%v has taken %v offline, whose connection %v is open", t, now.peer, k)
		}
		w.presenceChanged(t, now.peer, now, false)
		return
	}
	k := lineOf(t)
	switch {
	case k == nil || k.sock.ID != now.conn || k.peer != now.peer || k.role == asPairing:
		w.e.Violate(propPresence, "%v has made %s the connection of %v", t, now.conn, now.peer)
		return
	case now.ep <= old.ep:
		w.e.Violate(propOrder, "%v: %v joins with epoch %d after %d", t, now.peer, now.ep, old.ep)
	}
	// (By a leap of the clock, a namespace expires while a handler admits one to it, who is refused
	// when it speaks.)
	if gr := w.ghost.group(now.group); !w.e.Leapt(namespaceTTL) && (now.gen != gr.gen || w.ghost.members[gr.root] == nil) {
		w.e.Violate(propExpiry, "%v lets %v into a namespace that is gone", t, now.peer)
	}
	w.checkNoted(t, now)
	k.lane, k.epoch, k.joinedAt = now.lane, now.ep, time.Now()
	k.joins++
	if old.conn == "" {
		w.checkAlive(t, now)
	}
	if old.conn == "" || w.e.Gone(old.conn) {
		w.presenceChanged(t, now.peer, now, true)
	}
}

// turnWait is how long the frames of a connection wait for those of the one before.
const turnWait = 3 * time.Second

// replacedAt is when the next connection of the same peer has joined. From then on its
// frames are waited for, by that one or by those that come after it.
func (w *world) replacedAt(o *line) time.Time {
	at := time.Now()
	for _, k := range w.lines {
		if k.peer == o.peer && k.lane == o.lane && k.epoch > o.epoch && k.joinedAt.Before(at) {
			at = k.joinedAt
		}
	}
	return at
}

// checkTurnOfConn judges that a connection speaks for the first time to a member:
// what waits of an older connection of the same sender is refused from now on.
func (w *world) checkTurnOfConn(t *engine.Task) {
	k := lineOf(t)
	if w.e.Plan.Mode == engine.OneProcess || w.e.Plan.Loose || time.Since(k.joinedAt) >= turnWait {
		return
	}
	for _, o := range w.lines {
		if o.peer != k.peer || o.lane != k.lane || o.epoch >= k.epoch || time.Since(w.replacedAt(o)) >= turnWait {
			continue
		}
		if o.sock.Denied() {
			continue // it was ended as lost, by a job that is not behind all its frames
		}
		// When the clock is set forward over the end of something, it has ended.
		if slices.ContainsFunc(w.lines, func(p *line) bool { return p.peer == o.peer && p.epoch >= o.epoch && p.forgotten() }) {
			continue
		}
		for _, about := range o.sock.Waiting() {
			if s, ok := about.(*said); ok && s.msg != nil && !o.sock.PastEnd(s) {
				w.e.Violate(propLoss, "%v: %v speaks before %v of %v is handled, which is refused now", t, k, s.msg, o)
				return
			}
		}
	}
}

// checkAlive judges an admission by the age of the namespace.
func (w *world) checkAlive(t *engine.Task, m *member) {
	gr := w.ghost.group(m.group)
	if root := w.ghost.members[gr.root]; root != nil && root.suspended {
		return // it does not expire
	}
	last := later(gr.idle, gr.outlived)
	for _, o := range w.ghost.members {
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

// authorised judges that a client is put on the list.
func (w *world) authorised(t *engine.Task, m *member) {
	if n := w.ghost.group(m.group).noted; n != nil && n.stay[m.peer] {
		return
	}
	if saidOf(t) == nil || !saidOf(t).list || !saidOf(t).listed[m.peer] || lineOf(t).peer != m.peer.space.agent {
		w.e.Violate(propRevoked, "%v has authorised %v, which the agent has not asked for", t, m.peer)
	}
}

// presenceChanged notes what the others must be told, sooner or later.
func (w *world) presenceChanged(t *engine.Task, p *peer, m *member, online bool) {
	factsOf(t).touched = append(factsOf(t).touched, p)
	for _, o := range w.ghost.members {
		if o.group != m.group || o.gen != m.gen || o.peer == p || o.conn == "" {
			continue
		}
		if k := w.line(o.conn); k != nil && !k.sock.Closed() {
			k.want[p] = online
		}
	}
}
