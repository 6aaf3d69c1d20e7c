package sim

import (
	"fmt"
	"slices"

	"blindpost/shared/dialect/skald/skaldpb"
)

// The sending side of a peer with acknowledged delivery. It is written from docs/spec/skald-extension.md and
// shares no code with the client library.

// outbox is what a peer holds until it has a final result. It outlives connections.
type outbox struct {
	mailboxID      string // of the pairing that it belongs to
	stream, lastID uint64
	items          []*item
}

// item is a message or a command in an outbox.
type item struct {
	sentFrame *sentFrame
	frame     *skaldpb.RelayFrame
	id        uint64 // of a stored message
	// envelope is the number of the last one that held it, 0 while it is to be sent.
	envelope uint64
	final    bool // the sender has read its final result
}

// maxHeld keeps outboxes short enough for a schedule to empty them.
const maxHeld = 8

// openOutbox begins the use of the outbox on a connection. What was meant for an earlier pairing is
// given up, because its keys are gone.
func (k *connection) openOutbox() {
	o := &k.peer.outbox
	if o.mailboxID != k.mailboxID {
		*o = outbox{mailboxID: k.mailboxID, stream: o.stream + 1}
	}
	k.sendAgain()
}

// hold adds a frame to the outbox, and sends it if possible.
func (k *connection) hold(f *skaldpb.RelayFrame, about *sentFrame) {
	o := &k.peer.outbox
	it := &item{sentFrame: about, frame: f}
	if m := about.msg; m != nil {
		m.numbered = true
		if !m.live {
			o.lastID++
			it.id = o.lastID
			m.hints = k.world.drawHints()
			if m.hints != (hints{}) {
				k.world.e.Trace("%v has the hints %v", m, m.hints)
			}
		}
	}
	o.items = append(o.items, it)
	k.pump()
}

// sendAgain resends the outbox, as a sender does after a timeout or a rate limit. Live messages are
// not resent.
func (k *connection) sendAgain() {
	o := &k.peer.outbox
	o.items = slices.DeleteFunc(o.items, func(it *item) bool {
		m := it.sentFrame.msg
		sent := it.envelope != 0
		it.envelope = 0
		if m == nil || !m.live {
			return false
		}
		m.givenUp = sent
		return sent
	})
	k.inFlight = 0
	k.throttled = false
	k.pump()
}

// pump sends what may be sent now.
func (k *connection) pump() {
	for !k.throttled && !k.suspended && (k.inFlight == 0 || !k.text) {
		items, entries := k.nextEntries()
		if len(items) == 0 {
			return
		}
		k.sendEnvelope(items, entries)
	}
}

// nextEntries chooses the entries of the next envelope. Only the oldest command may be under way. A live
// message waits for the results of earlier stored ones to its recipient, and later messages to that recipient
// wait behind it.
func (k *connection) nextEntries() (items []*item, entries []*skaldpb.Entry) {
	last := map[*peer]uint64{}
	blocked := map[*peer]bool{}
	commanded := false
	for _, it := range k.peer.outbox.items {
		entry := &skaldpb.Entry{Frame: it.frame, Id: it.id}
		m := it.sentFrame.msg
		ready := it.envelope == 0
		switch {
		case m == nil:
			ready = ready && !commanded
			commanded = true
		case m.live:
			blocked[m.to] = blocked[m.to] || (ready && last[m.to] != 0)
			ready = ready && !blocked[m.to]
		default:
			entry.After = last[m.to]
			last[m.to] = it.id
			m.hints.writeTo(entry)
			ready = ready && !blocked[m.to]
		}
		if !ready {
			continue
		}
		items = append(items, it)
		entries = append(entries, entry)
		if k.world.plan.large {
			break
		}
	}
	return items, entries
}

func (k *connection) sendEnvelope(items []*item, entries []*skaldpb.Entry) {
	k.envelopes++
	k.inFlight = k.envelopes
	s := &sentFrame{what: fmt.Sprintf("Envelope %d", k.envelopes), items: items}
	for _, it := range items {
		it.envelope = k.envelopes
		s.what += " [" + it.sentFrame.String() + "]"
		if c := it.sentFrame; c.msg == nil { // the checks of commands look here
			s.command = it
			s.list = c.list
			s.listed = c.listed
			s.window = c.window
		}
	}
	if k.last > k.acked {
		s.ack = k.last
		k.acked = k.last
	}
	k.throughProxy(&skaldpb.RelayFrame{
		Envelope: &skaldpb.Envelope{Number: k.envelopes, Stream: k.peer.outbox.stream, Entries: entries}, Ack: s.ack,
	}, s)
}

// gotResults processes the answer to an envelope.
func (k *connection) gotResults(r *skaldpb.Results) {
	o := &k.peer.outbox
	var answers []*item
	var frames []*skaldpb.RelayFrame
	for i, it := range k.sentIn[r.GetEnvelope()] {
		if it.envelope != r.GetEnvelope() || k != k.peer.connection || !slices.Contains(o.items, it) {
			continue
		}
		result := r.GetResults()[i]
		m := it.sentFrame.msg
		if result.GetRetry() && (m == nil || !m.live) {
			it.envelope = 0
			k.throttled = true
			continue
		}
		it.final = true
		if m != nil {
			k.world.messageAnswered(m, result)
		} else {
			answers = append(answers, it)
			frames = append(frames, result.GetAnswer())
		}
	}
	o.items = slices.DeleteFunc(o.items, func(it *item) bool { return it.final })
	if k.inFlight == r.GetEnvelope() {
		k.inFlight = 0
	}
	for i, it := range answers {
		if frames[i].GetPairingReady() != nil {
			it.sentFrame.window.ready = true
		} else {
			k.peer.receive(k, frames[i])
		}
	}
	k.pump()
}

// throughProxy sends a frame over a text connection, on which a proxy may drop it, hold it back or
// repeat it later. That comes on top of what the front does.
func (k *connection) throughProxy(f *skaldpb.RelayFrame, s *sentFrame) {
	if env := f.GetEnvelope(); env != nil {
		k.sentIn[env.GetNumber()] = s.items
	}
	send := func() { k.sendPlain(f, s) }
	e := k.world.e
	if !k.text || e.Calm() || !e.Chance(k.world.plan.proxy) {
		send()
		return
	}
	switch e.Rand.IntN(4) {
	case 0:
		e.Trace("%v: a proxy drops %v", k, s)
	case 1:
		e.Trace("%v: a proxy holds %v back", k, s)
		k.delayed = append(k.delayed, send)
	default:
		send()
		k.delayed = append(k.delayed, send)
	}
}

// release lets one frame through that was held back, in either direction.
func (k *connection) release() {
	i := k.world.e.Rand.IntN(len(k.delayed))
	pass := k.delayed[i]
	k.delayed = slices.Delete(k.delayed, i, i+1)
	pass()
}

// ackOptions returns the actions that only a peer with acknowledged delivery has.
func (k *connection) ackOptions() (out []option) {
	if len(k.peer.outbox.items) > 0 && k.sock.Queued() < 3 {
		weight := 4
		if k.throttled || k.sock.Queued() == 0 {
			weight = 15
		}
		out = append(out, option{weight, k.sendAgain})
	}
	if len(k.delayed) > 0 {
		out = append(out, option{10, k.release})
	}
	if k.last > k.acked {
		out = append(out, option{10, k.sendAck})
	}
	if k.world.e.Chance(300) {
		out = append(out, option{k.world.e.Plan.Churn, k.suspend})
	}
	return out
}
