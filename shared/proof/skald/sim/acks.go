package sim

import (
	"slices"
	"time"

	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/proof/engine"
	"blindpost/shared/table"
)

// The checks of acknowledged delivery.

// pushSilence is how long an acknowledgement may be missing before it causes a push.
const pushSilence = 10 * time.Second

// lastProbe is the longest pause after which the relay asks for an acknowledgement again.
const lastProbe = 10 * time.Minute

// ackedBegan notes what a handler is given by a peer with acknowledged delivery. What that peer
// has handled may leave its mailbox only from now on.
func (w *world) ackedBegan(t *engine.Task, s *said) {
	k := lineOf(t)
	for _, e := range k.taken {
		e.read = e.read || uint64(e.seq) <= s.ack
	}
	for _, it := range s.items {
		m := it.said.msg
		if m != nil {
			m.attempts++
			factsOf(t).about(m).free = w.isStored(m)
		}
		if m == nil || !factsOf(t).about(m).free {
			k.handled++
		}
	}
}

// isStored reports whether a message has been put into the present mailbox of its recipient.
func (w *world) isStored(m *message) bool {
	r := w.ghost.memberOf(m.to)
	return r != nil && slices.ContainsFunc(m.entries, func(e *entry) bool { return e.lane.id == r.lane })
}

// numberedPut judges a message of such a sender that is about to get a place in a mailbox.
func (w *world) numberedPut(t *engine.Task, l *lane, m *message) {
	switch {
	case w.isStored(m):
		w.e.Violate(propCopy, "%v gives %v a second place in the mailbox", t, m)
	case m.refused:
		w.e.Violate(propCopy, "%v stores %v, whose sender was told that it is refused", t, m)
	case m.seq < l.newest[m.sock.lane]:
		w.e.Violate(propOrder, "%v stores %v after #%d of the same sender", t, m, l.newest[m.sock.lane])
	}
	l.newest[m.sock.lane] = m.seq
}

// checkLateCommand judges the writes of an envelope whose command the sender has an answer to.
func (w *world) checkLateCommand(t *engine.Task, ops []table.Op) {
	s := saidOf(t)
	if s == nil || s.command == nil || !s.command.final {
		return
	}
	finishes := w.ghost.group(lineOf(t).peer.space.group).noted != nil // any handler may finish a list
	if slices.ContainsFunc(ops, func(o table.Op) bool {
		lists := isMember(o.Key) && (o.Action == table.Delete || o.Set["st"].Kind() != 0 || o.Set["x.list"].Kind() != 0)
		return lists && !finishes || o.Key.Sort == windowSort && o.Action != table.Check
	}) {
		w.e.Violate(propCopy, "%v carries out %v, which was answered before", t, s.command.said)
	}
}

// resultsPosted judges the answer to an envelope.
func (w *world) resultsPosted(t *engine.Task, k *line, r *skaldpb.Results, taken bool) {
	s := saidOf(t)
	if s == nil || k != lineOf(t) || len(s.items) != len(r.GetResults()) || !slices.Equal(s.items, k.sentIn[r.GetEnvelope()]) {
		w.e.Violate(propAnswer, "%v posts results to %v that are not those of its envelope", t, k)
		return
	}
	for i, it := range s.items {
		result, m := r.GetResults()[i], it.said.msg
		switch answer := result.GetAnswer(); {
		case answer != nil:
			w.answerPosted(t, k, it.said, answer, taken)
			if limited := answer.GetError().GetCode() == "rate_limited"; limited != result.GetRetry() {
				w.e.Violate(propAnswer, "%v answers %v with %s and retry %t", t, it.said, w.describe(answer), result.GetRetry())
			}
		case result.GetRetry():
		case m == nil:
			w.e.Violate(propAnswer, "%v has no answer to %v", t, it.said)
		case m.live && !factsOf(t).about(m).posted && !m.queued || !m.live && len(m.entries) == 0:
			w.e.Violate(propLoss, "%v says that %v is accepted, and it is nowhere", t, m)
		default:
			m.accepted = true
		}
	}
}

// messageAnswered judges the final result that a sender has read.
func (w *world) messageAnswered(m *message, r *skaldpb.Result) {
	if m.live || r.GetAnswer() == nil {
		return
	}
	m.refused = true
	// If its recipient was removed since it was stored, it has gone with that mailbox.
	if i := slices.IndexFunc(m.entries, func(e *entry) bool { return e.lane.dead == "" }); i >= 0 && !w.longIdle(m.to.space) {
		w.e.Violate(propAnswer, "%v is told that %v is refused (%s), and it is stored", m.from, m, w.describe(r.GetAnswer()))
	}
}

// settleAcks brings the peers with acknowledged delivery to rest. They do only what the protocol
// demands, so the relay itself has to ask for an acknowledgement that was lost.
func (w *world) settleAcks() {
	if !slices.ContainsFunc(w.lines, func(k *line) bool { return k.acks }) {
		return
	}
	w.eachAcked(func(k *line) {
		for len(k.delayed) > 0 && !k.suspended {
			k.release()
		}
	})
	w.e.Rest(lastProbe + time.Minute)
	w.eachAcked(func(k *line) {
		switch {
		case k.suspended:
			w.checkUnacked(k)
			k.sock.HangUp()
		case len(k.behindGap) > 0:
			w.e.Excuse(excuseGap)
			k.sock.HangUp()
		}
	})
	w.e.Settle()
}

// eachAcked visits the present connections with acknowledged delivery.
func (w *world) eachAcked(visit func(*line)) {
	for _, p := range w.peers {
		if p.connected() && p.line.acks {
			visit(p.line)
		}
	}
}

// checkUnacked looks at a connection that has not acknowledged for long: its phone has been woken
// for what was posted to it.
func (w *world) checkUnacked(k *line) {
	m := w.ghost.memberOf(k.peer)
	if m != nil && m.conn == k.sock.ID && w.plan.silence > 0 {
		w.checkWokenFor(k.peer, m, "does not acknowledge", func(e *entry) bool { return slices.Contains(e.handed, m.conn) })
	}
}

// emptyOutboxes has senders try again what waits for a result. One refusal may hold back the
// entries behind it, so it takes rounds.
func (w *world) emptyOutboxes() {
	for range 3 * maxHeld {
		waiting := false
		w.eachAcked(func(k *line) {
			if len(k.peer.outbox.items) > 0 {
				waiting = true
				k.sendAgain()
			}
		})
		if w.e.Rest(0); !waiting {
			return
		}
	}
	w.eachAcked(func(k *line) {
		if items := k.peer.outbox.items; len(items) > 0 {
			w.e.Violate(propStuck, "in a calm world %v gets no result for %v", k, items[0].said)
		}
	})
}

// suspendedTab has a phone stay connected and answer pings while its app is stopped. A message to it
// has to cause a push in time, and to be there for the next connection.
func (w *world) suspendedTab() {
	for _, phone := range w.peers {
		agent := phone.space.agent
		if phone.agent || !phone.connected() || !phone.line.acks || !agent.connected() || w.ghost.memberOf(phone) == nil {
			continue
		}
		k := phone.line
		k.suspend()
		agent.line.sendMessage(phone, false)
		m := w.messages[len(w.messages)-1]
		w.e.Rest(pushSilence + time.Second)
		w.checkUnacked(k)
		w.e.Rest(5 * time.Minute)
		k.sock.HangUp()
		if w.admit(phone, asClient) && m.accepted && !m.received {
			w.e.Violate(propStuck, "%v has come back, and %v has not arrived", phone, m)
		}
		return
	}
}
