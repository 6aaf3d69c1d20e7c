package history

import (
	"slices"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
)

// The peer's side of acknowledged delivery, as docs/spec/skald-extension.md specifies it.

// The fields of the extension: fAcks in Auth and AuthOk, fMessageLimit in AuthOk, the others in RelayFrame.
const (
	fAcks     protowire.Number = 1000
	fEnvelope protowire.Number = 1000
	fAck      protowire.Number = 1001
	fResults  protowire.Number = 1002
	fDelivery protowire.Number = 1003

	fMessageLimit protowire.Number = 1004
)

const (
	maxEntries = 64
	gapFor     = 10 * time.Second // how long a peer waits for a missing delivery before it reconnects
)

// acking is what a session with acknowledgements keeps.
type acking struct {
	numbered uint64    // envelopes so far
	inFlight *envelope // nil: the next one may be sent
	last     uint64    // delivery that was handled
	early    []delivery
}

// envelope is a numbered batch of messages ("letters"). The relay answers it with one result for each entry.
type envelope struct {
	letters []*letter
	command *question // the last entry, if there is one
}

// delivery is a frame from the relay that may be handled only after the delivery numbered after. A live
// message, which the relay does not store, has the number 0.
type delivery struct {
	number, after uint64
	frame         []byte
}

// hold creates the letters that q asks for, and queues them for the next envelope. Each gets its own question
// record, because the relay reports a separate result for each.
func (a *app) hold(q *question) {
	for i := range q.count {
		own := &question{kind: q.kind, to: q.to, count: 1, on: q.on, call: a.h.now(), done: never}
		a.n.write(own, q.lives>>i&1 == 1)
		a.held = append(a.held, own.letters[0])
	}
	q.count = 0
}

// dropAfterPairing gives up the letters that were sent before the phone paired again, as the extension
// demands. The relay takes it for a new member, and would store or refuse their copies anew.
func (a *app) dropAfterPairing() {
	a.held = slices.DeleteFunc(a.held, func(l *letter) bool {
		return l.sends > 0 && a.n.pairedAgain(a.me, l.call, never)
	})
}

// sendEnvelope sends what is held, and the open question behind it.
func (a *app) sendEnvelope() {
	s := a.session
	env := &envelope{}
	if s.inFlight != nil {
		return
	}
	var entries []byte
	var after [members]uint64
	for _, l := range a.held {
		if len(env.letters) == maxEntries-1 || (l.live && after[l.to] != 0) {
			break
		}
		entry := field(1, a.n.message(l))
		if !l.live {
			id := uint64(l.n) + 1
			entry = slices.Concat(entry, number(2, id), number(3, after[l.to]))
			after[l.to] = id
		}
		l.on = s
		l.sends++
		env.letters = append(env.letters, l)
		entries = append(entries, field(3, entry)...)
	}
	if q := a.open; q != nil && len(env.letters) == len(a.held) {
		q.sends++
		env.command = q
		entries = append(entries, field(3, field(1, a.n.command(q)))...)
	}
	if entries == nil {
		return
	}
	a.held = slices.DeleteFunc(a.held, func(l *letter) bool { return l.live && l.sends > 0 })
	s.numbered++
	s.inFlight = env
	a.h.note(s.name, "> envelope %d: %v %v", s.numbered, env.letters, env.command)
	stream := protowire.AppendFixed64(protowire.AppendTag(nil, 2, protowire.Fixed64Type), a.stream)
	s.binary(slices.Concat(field(fEnvelope, number(1, s.numbered), stream, entries), number(fAck, s.last)))
	s.expect("results", func() bool { return s.inFlight != env })
}

// gatewayRefused handles API Gateway's error frame. That does not say which frame was refused, so the app
// repeats both its acknowledgement and its envelope.
func (a *app) gatewayRefused(*socket) {
	s := a.session
	if s.acking == nil {
		s.close()
		return
	}
	s.inFlight = nil
	a.acknowledge()
	a.sendEnvelope()
}

func (a *app) acknowledge() {
	if s := a.session; s != nil && s.last != 0 {
		a.h.note(s.name, "> ack %d", s.last)
		s.binary(number(fAck, s.last))
	}
}

// gotAcked takes a frame on a session with acknowledgements.
func (a *app) gotAcked(data []byte) {
	outer := parseFields(data)
	switch {
	case outer.has(fResults):
		a.gotResults(outer.message(fResults))
	case outer.has(fDelivery):
		d := outer.message(fDelivery)
		a.gotDelivery(delivery{d.number(1), d.number(2), data})
	default:
		a.handle(data)
	}
}

func (a *app) gotResults(all fields) {
	s := a.session
	results := all.messages(2)
	env := s.inFlight
	if env == nil || all.number(1) != s.numbered {
		return // of an envelope that was sent again
	}
	want := len(env.letters)
	if env.command != nil {
		want++
	}
	if len(results) != want {
		a.h.fail("protocol", "%v gets %d results for %d entries", s, len(results), want)
		return
	}
	for i, l := range env.letters {
		a.settleLetter(l, results[i])
	}
	s.inFlight = nil
	if q := env.command; q != nil {
		switch r := results[want-1]; {
		case r.has(1): // also the Error of a rate, after which this app connects again
			a.handle(r.bytes(1))
		case r.number(2) == 0:
			a.h.fail("protocol", "%v gets no answer to %v", s, q)
		default: // the connection was replaced, and its end is near
			s.close()
		}
	}
	if a.session == s {
		a.sendEnvelope()
	}
}

// settleLetter records the relay's result for l. Field 2 asks for a retry, and field 1 holds a refusal.
func (a *app) settleLetter(l *letter, r fields) {
	if r.number(2) != 0 {
		a.h.note(l.on.name, "< retry %v", l)
		l.retry = true
		return
	}
	if f := parseProto(r.bytes(1)); f.kind == fPeerOffline {
		l.refusals = []string{"offline"}
	} else if r.has(1) {
		l.refusals = []string{string(f.bytes[1])}
	}
	a.h.note(l.on.name, "< result of %v %v", l, l.refusals)
	a.h.Counts["letters with a result"]++
	l.done = a.h.now()
	a.held = slices.DeleteFunc(a.held, func(o *letter) bool { return o == l })
}

// gotDelivery buffers d, handles all buffered deliveries whose predecessor has been handled, and acknowledges
// them.
func (a *app) gotDelivery(d delivery) {
	s := a.session
	a.h.note(s.name, "< delivery %d after %d", d.number, d.after)
	s.early = append(s.early, d)
	if d.after > s.last {
		a.h.Counts["deliveries behind a gap"]++
		a.h.after(gapFor, func() {
			if s.ended == 0 && d.after > s.last {
				s.close()
			}
		})
	}
	for a.session == s {
		// Live messages first: they come between the delivery that they name and the next one.
		i := slices.IndexFunc(s.early, func(d delivery) bool { return d.after <= s.last && d.number == 0 })
		if i < 0 {
			i = slices.IndexFunc(s.early, func(d delivery) bool { return d.after <= s.last })
		}
		if i < 0 {
			a.acknowledge()
			return
		}
		next := s.early[i]
		s.early = slices.Delete(s.early, i, i+1)
		if next.number != 0 && next.number <= s.last {
			continue
		}
		s.last = max(s.last, next.number)
		if parseProto(next.frame).kind != fDelivery {
			a.handle(next.frame)
		}
	}
}
