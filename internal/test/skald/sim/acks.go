package sim

import (
	"slices"
	"time"

	"blindpost/internal/test/engine"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/table"
)

// This file checks acknowledged delivery, the Skald extension in which a sender gets a result for each entry
// of an envelope, and a recipient acknowledges each delivery. t is one run of a relay handler, and k a
// connection.

// pushSilence is how long an acknowledgement may be missing before it causes a push.
const pushSilence = 10 * time.Second

// lastProbe is the longest pause after which the relay asks for an acknowledgement again.
const lastProbe = 10 * time.Minute

// ackedBegan records the acknowledgement and the entries that a handler receives. The acknowledged
// entries may leave the mailbox only from now on.
func (w *world) ackedBegan(t *engine.Task, s *sentFrame) {
	k := connectionOf(t)
	for _, e := range k.taken {
		e.read = e.read || uint64(e.seq) <= s.ack
	}
	for _, it := range s.items {
		m := it.sentFrame.msg
		if m != nil {
			m.attempts++
			factsOf(t).about(m).free = w.isStored(m)
		}
		// Count the entry towards the rate limit, unless it is a copy of a message that is already stored.
		if m == nil || !factsOf(t).about(m).free {
			k.handled++
		}
	}
}

// isStored reports whether a message has been put into the present mailbox of its recipient.
func (w *world) isStored(m *message) bool {
	r := w.model.memberOf(m.to)
	return r != nil && slices.ContainsFunc(m.entries, func(e *entry) bool { return e.mailbox.id == r.mailboxID })
}

// numberedPut checks a message from a sender with acknowledged delivery before it is added to a mailbox.
func (w *world) numberedPut(t *engine.Task, box *mailbox, m *message) {
	switch {
	case w.isStored(m):
		w.e.Violate(propCopy, "%v gives %v a second place in the mailbox", t, m)
	case m.refused:
		w.e.Violate(propCopy, "%v stores %v, whose sender was told that it is refused", t, m)
	case m.seq < box.newest[m.sock.mailboxID]:
		w.e.Violate(propOrder, "%v stores %v after #%d of the same sender", t, m, box.newest[m.sock.mailboxID])
	}
	box.newest[m.sock.mailboxID] = m.seq
}

// checkLateCommand checks that a late copy of an already answered command changes nothing.
func (w *world) checkLateCommand(t *engine.Task, ops []table.Op) {
	s := frameOf(t)
	if s == nil || s.command == nil || !s.command.final {
		return
	}
	finishes := w.model.group(connectionOf(t).peer.space.group).recorded != nil // any handler may finish a list
	if slices.ContainsFunc(ops, func(o table.Op) bool {
		lists := isMember(o.Key) && (o.Action == table.Delete || o.Set["st"].Kind() != 0 || o.Set["x.list"].Kind() != 0)
		return (lists && !finishes) || (o.Key.Sort == windowSort && o.Action != table.Check)
	}) {
		w.e.Violate(propCopy, "%v carries out %v, which was answered before", t, s.command.sentFrame)
	}
}

// resultsPosted checks the answer to an envelope.
func (w *world) resultsPosted(t *engine.Task, k *connection, r *skaldpb.Results, taken bool) {
	s := frameOf(t)
	if s == nil || k != connectionOf(t) || len(s.items) != len(r.GetResults()) || !slices.Equal(s.items, k.sentIn[r.GetEnvelope()]) {
		w.e.Violate(propAnswer, "%v posts results to %v that are not those of its envelope", t, k)
		return
	}
	for i, it := range s.items {
		result := r.GetResults()[i]
		m := it.sentFrame.msg
		switch answer := result.GetAnswer(); {
		case answer != nil:
			w.answerPosted(t, k, it.sentFrame, answer, taken)
			if limited := answer.GetError().GetCode() == "rate_limited"; limited != result.GetRetry() {
				w.e.Violate(propAnswer, "%v answers %v with %s and retry %t", t, it.sentFrame, w.describe(answer), result.GetRetry())
			}
		case result.GetRetry():
		case m == nil:
			w.e.Violate(propAnswer, "%v has no answer to %v", t, it.sentFrame)
		case (m.live && !factsOf(t).about(m).posted && !m.queued) || (!m.live && len(m.entries) == 0):
			w.e.Violate(propLoss, "%v says that %v is accepted, and it is nowhere", t, m)
		default:
			m.accepted = true
		}
	}
}

// messageAnswered checks the final result that a sender has read.
func (w *world) messageAnswered(m *message, r *skaldpb.Result) {
	if m.live || r.GetAnswer() == nil {
		return
	}
	m.refused = true
	// If its recipient was removed since it was stored, it has gone with that mailbox.
	if i := slices.IndexFunc(m.entries, func(e *entry) bool { return e.mailbox.dead == "" }); i >= 0 && !w.mayHaveExpired(m.to.space) {
		w.e.Violate(propAnswer, "%v is told that %v is refused (%s), and it is stored", m.from, m, w.describe(r.GetAnswer()))
	}
}

// settleAcks brings the peers with acknowledged delivery to rest. They do only what the protocol
// demands, so the relay itself has to ask for an acknowledgement that was lost.
func (w *world) settleAcks() {
	if !slices.ContainsFunc(w.connections, func(k *connection) bool { return k.acks }) {
		return
	}
	w.eachAcked(func(k *connection) {
		for len(k.delayed) > 0 && !k.suspended {
			k.release()
		}
	})
	w.e.Rest(lastProbe + time.Minute)
	w.eachAcked(func(k *connection) {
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
func (w *world) eachAcked(visit func(*connection)) {
	for _, p := range w.peers {
		if p.connected() && p.connection.acks {
			visit(p.connection)
		}
	}
}

// checkUnacked checks that a phone which has long failed to acknowledge was sent a push.
func (w *world) checkUnacked(k *connection) {
	m := w.model.memberOf(k.peer)
	if m != nil && m.conn == k.sock.ID && w.plan.silence > 0 {
		w.checkWokenFor(k.peer, m, "does not acknowledge", func(e *entry) bool { return slices.Contains(e.handed, m.conn) })
	}
}

// emptyOutboxes makes senders resend every entry that has no result. That takes several rounds,
// because one refusal may hold back the entries behind it.
func (w *world) emptyOutboxes() {
	for range 3 * maxHeld {
		waiting := false
		w.eachAcked(func(k *connection) {
			if len(k.peer.outbox.items) > 0 {
				waiting = true
				k.sendAgain()
			}
		})
		w.e.Rest(0)
		if !waiting {
			return
		}
	}
	w.eachAcked(func(k *connection) {
		if items := k.peer.outbox.items; len(items) > 0 {
			w.e.Violate(propStuck, "in a calm world %v gets no result for %v", k, items[0].sentFrame)
		}
	})
}

// suspendedTab has a phone stay connected and answer pings while its app is stopped. A message to it
// has to cause a push in time, and to be there for the next connection.
func (w *world) suspendedTab() {
	for _, phone := range w.peers {
		agent := phone.space.agent
		if phone.agent || !phone.connected() || !phone.connection.acks || !agent.connected() || w.model.memberOf(phone) == nil {
			continue
		}
		k := phone.connection
		k.suspend()
		agent.connection.sendMessage(phone, false)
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
