package scenarios

import (
	"bytes"
	"testing"
	"time"

	"blindpost/internal/test/skald/rawpeer"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/standalone"
)

// ackingPeer is a connection with acknowledged delivery. In this extension of Skald a sender wraps its frames
// in numbered envelopes and gets a result for each entry, and a recipient acknowledges numbered deliveries.
type ackingPeer struct {
	*peer
	envelopes uint64
}

func (m *member) connectAcking() *ackingPeer {
	m.h.w.T.Helper()
	auth := m.auth()
	auth.Acks = true
	p := m.dial()
	p.Login(m, auth)
	if f := p.want("AuthOk"); !f.GetAuthOk().GetAcks() {
		m.h.w.T.Fatalf("%s got %s, want AuthOk with acks", m.Name, rawpeer.Describe(f))
	}
	return &ackingPeer{peer: p}
}

// ackingNamespace returns a namespace whose agent is connected with acknowledgements, and whose
// phones are offline.
func (w *world) ackingNamespace(phones int) (*namespace, *ackingPeer) {
	h, plain := w.namespaceWith(phones)
	plain.close()
	return h, h.agent.connectAcking()
}

// stored returns the envelope entry for a stored message, with its id and that of its predecessor.
func stored(to *member, m rawpeer.Content, id, after uint64) *skaldpb.Entry {
	return &skaldpb.Entry{Frame: m.To(to.Pub), Id: id, After: after}
}

func authorizeEntry(phones ...*member) *skaldpb.Entry {
	return &skaldpb.Entry{Frame: rawpeer.Authorize(keysOf(phones)...)}
}

// wrap makes the next envelope without sending it.
func (a *ackingPeer) wrap(entries ...*skaldpb.Entry) *skaldpb.RelayFrame {
	a.envelopes++
	return &skaldpb.RelayFrame{Envelope: &skaldpb.Envelope{Number: a.envelopes, Stream: 7, Entries: entries}}
}

// exchange sends an envelope and expects results: "ok", "retry", or the code of a final error.
func (a *ackingPeer) exchange(f *skaldpb.RelayFrame, want ...string) []*skaldpb.Result {
	a.w.T.Helper()
	a.send(f)
	got := a.want("Results")
	for got.GetPresenceEvent() != nil {
		got = a.want("Results")
	}
	results := got.GetResults().GetResults()
	if got.GetResults().GetEnvelope() != f.GetEnvelope().GetNumber() || len(results) != len(want) {
		a.w.T.Fatalf("%s got %s, want %d results", a.name, rawpeer.Describe(got), len(want))
	}
	for i, r := range results {
		word := "ok"
		if r.GetRetry() {
			word = "retry"
		} else if e := r.GetAnswer().GetError(); e != nil {
			word = e.GetCode()
		}
		if word != want[i] {
			a.w.T.Fatalf("result %d is %s, want %s", i, word, want[i])
		}
	}
	return results
}

// wantDeliveries expects exactly these next, as a chain that begins after a number. It returns the last.
func (a *ackingPeer) wantDeliveries(after uint64, ms ...rawpeer.Content) uint64 {
	a.w.T.Helper()
	for i, m := range ms {
		f := a.want("a delivery")
		if d := f.GetDelivery(); !bytes.Equal(f.GetMessage().GetCiphertext(), m.Ciphertext) || d.GetAfter() != after || d.GetNumber() <= after {
			a.w.T.Fatalf("%s got %v, want message %d after %d", a.name, d, i+1, after)
		}
		after = f.GetDelivery().GetNumber()
	}
	return after
}

func (a *ackingPeer) ack(number uint64) { a.send(&skaldpb.RelayFrame{Ack: number}) }

func (w *world) wantPushCount(n int) {
	w.T.Helper()
	if got := w.Pushes.Take(); len(got) != n {
		w.T.Fatalf("%d pushes, want %d", len(got), n)
	}
}

// A resent message is recognised by its id, even on a new connection. It is not stored, rate-limited or pushed
// again.
func TestACopyTakesNoPlaceNoBudgetAndNoPush(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.ackingNamespace(1)
		phone := h.phones[0]
		ms := w.messages(3, 50)
		both := []*skaldpb.Entry{stored(phone, ms[0], 1, 0), stored(phone, ms[1], 2, 1)}
		for range 5 {
			agent.exchange(agent.wrap(both...), "ok", "ok")
		}
		agent.close()
		agent = h.agent.connectAcking()
		for range 5 {
			agent.exchange(agent.wrap(both...), "ok", "ok")
		}
		agent.exchange(agent.wrap(stored(phone, ms[2], 3, 0)), "ok")
		w.wantPushCount(3)
		p := phone.connect()
		p.WantMessages(h.agent, ms...)
		p.wantNothing()
	}, func(c *standalone.Config) { c.Limits.Relay.MessagesPerMinute = 2 })
}

func TestNothingOvertakesAMessageThatMetTheRateLimit(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.ackingNamespace(1)
		phone := h.phones[0]
		ms := w.messages(4, 50)
		agent.exchange(agent.wrap(stored(phone, ms[0], 1, 0), stored(phone, ms[1], 2, 1)), "ok", "ok")
		w.Sleep(20 * time.Second)
		r := agent.exchange(agent.wrap(stored(phone, ms[2], 3, 0), authorizeEntry(phone)), "retry", "ok")
		wait := time.Duration(r[0].GetRetryAfterMs()) * time.Millisecond
		if wait.Round(time.Second) != 40*time.Second {
			t.Errorf("told to wait %v, want the 40 s that the window lasts", wait)
		}
		w.Sleep(wait)
		agent.exchange(agent.wrap(stored(phone, ms[3], 4, 3)), "retry")
		agent.exchange(agent.wrap(stored(phone, ms[2], 3, 0), stored(phone, ms[3], 4, 3)), "ok", "ok")
		phone.connect().WantMessages(h.agent, ms...)
	}, func(c *standalone.Config) { c.Limits.Relay.MessagesPerMinute = 2 })
}

// A late copy of a refused message is not stored, even if the mailbox has room by then.
func TestARefusalIsFinal(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.ackingNamespace(1)
		phone := h.phones[0]
		ms := w.messages(3, 50)
		agent.exchange(agent.wrap(stored(phone, ms[0], 1, 0)), "ok")
		late := agent.wrap(stored(phone, ms[1], 2, 0))
		refused := agent.wrap(stored(phone, ms[1], 2, 0), stored(phone, ms[2], 3, 2), stored(h.phone(), ms[2], 4, 0))
		agent.exchange(refused, "queue_full", "retry", "not_found")
		p := phone.connect()
		p.WantMessages(h.agent, ms[0])
		agent.WantOnline(phone)
		agent.send(late)
		agent.send(refused)
		agent.wantNothing()
		agent.exchange(agent.wrap(stored(phone, ms[2], 3, 0)), "ok")
		p.WantMessages(h.agent, ms[2])
		p.wantNothing()
	}, func(c *standalone.Config) { c.Limits.Relay.MailboxCap = 1 })
}

func TestAnOldCommandHasNoEffect(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.ackingNamespace(1)
		phone := h.phones[0]
		token := rawpeer.Random(32)
		oldList := agent.wrap(authorizeEntry(phone))
		agent.exchange(oldList, "ok")
		agent.exchange(agent.wrap(authorizeEntry()), "ok")
		start := agent.wrap(&skaldpb.Entry{Frame: rawpeer.PairingStart(token, 0)})
		if r := agent.exchange(start, "ok"); r[0].GetAnswer().GetPairingReady() == nil {
			t.Fatalf("the result of PairingStart is %v, want PairingReady", r[0])
		}
		phone.dialPairing(token).WantAuthOk(h.ns) // the revoked phone is pending again
		agent.ack(agent.want("ClientPaired").GetDelivery().GetNumber())

		agent.send(oldList)
		agent.send(start)
		agent.wantNothing()
		phone.authenticate().wantRefusal("unauthorized")
		h.phone().dialPairing(token).wantRefusal("pairing_closed")
	})
}

// A pong does not confirm a delivery. After 10 s without an acknowledgement the relay pushes, and asks for one
// with a probe, which is an empty delivery.
func TestOnlyAnAcknowledgementEmptiesTheMailbox(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(1)
		phone := h.phones[0]
		ms := w.messages(3, 50)
		p := phone.connectAcking() // it answers every ping, as a suspended tab does
		for _, m := range ms {
			agent.post(phone, m)
		}
		last := p.wantDeliveries(0, ms...)
		p.ack(last - 2)
		w.Sleep(9 * time.Second)
		w.wantPushCount(0)
		w.Sleep(time.Second)
		w.wantPushCount(2)
		if f := p.want("a probe"); f.GetFrame() != nil || f.GetDelivery().GetNumber() != 0 || f.GetDelivery().GetAfter() != last {
			t.Fatalf("got %s, want a probe", rawpeer.Describe(f))
		}
		p.wantNothing()
		w.Sleep(time.Hour)
		p.close()
		w.wantPushCount(0) // it has had its pushes

		p = phone.connectAcking()
		p.ack(p.wantDeliveries(0, ms[1:]...))
		w.Sleep(time.Hour)
		p.wantNothing()
		p.close()
		phone.connectAcking().wantNothing()
		w.wantPushCount(0)
		w.WantAgrees()
	})
}

func TestAPhoneThatLeavesWithoutAcknowledgingIsWoken(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(1)
		p := h.phones[0].connectAcking()
		agent.post(h.phones[0], w.message(50))
		p.close()
		w.Sleep(time.Minute)
		w.wantPushCount(1)
	})
}

func TestALiveMessageNamesWhatItMustNotOvertake(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(1)
		phone := h.phones[0]
		m := w.message(50)
		live := w.message(50)
		live.Live = true
		p := phone.connectAcking()
		agent.post(phone, m)
		last := p.wantDeliveries(0, m)
		agent.post(phone, live)
		if d := p.want("the live message").GetDelivery(); d.GetNumber() != 0 || d.GetAfter() != last {
			t.Errorf("the live message has the delivery %v, want it unnumbered and after %d", d, last)
		}
		p.ack(last)
		forged := live.To(phone.Pub)
		forged.Delivery = &skaldpb.Delivery{Number: 99}
		forged.Results = &skaldpb.Results{Envelope: 1}
		forged.ClientStates = &skaldpb.ClientStates{AfterPush: true}
		agent.send(forged)
		if f := p.want("the live message"); f.GetMessage() == nil || f.GetDelivery() != nil || f.GetResults() != nil || f.GetClientStates() != nil {
			t.Errorf("got %s, want the bare message", rawpeer.Describe(f))
		}
	})
}

// The relay delivers 128 stored messages, and continues only when the last of them is acknowledged.
func TestABacklogWaitsForAcknowledgements(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(1)
		phone := h.phones[0]
		ms := w.messages(130, 20)
		for _, m := range ms {
			agent.post(phone, m)
		}
		p := phone.connectAcking()
		last := p.wantDeliveries(0, ms[:128]...)
		p.ack(last - 1)
		p.wantNothing()
		w.Sleep(10 * time.Second) // the last acknowledgement was lost
		if d := p.want("a probe").GetDelivery(); d.GetAfter() != last {
			t.Fatalf("got %v, want a probe", d)
		}
		p.ack(last)
		p.ack(p.wantDeliveries(last, ms[128:]...))
		w.WantAgrees()
	}, func(c *standalone.Config) { c.Limits.Relay.MessagesPerMinute = 0 })
}

func TestTheExtensionIsInvisibleUnlessOffered(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(1)
		agent.send((&ackingPeer{}).wrap(stored(h.phones[0], w.message(50), 1, 0)))
		agent.WantError("bad_request")
		p := h.phones[0].authenticate()
		if f := p.want("AuthOk"); f.GetAuthOk() == nil || f.GetAuthOk().GetAcks() {
			t.Errorf("got %s, want a plain AuthOk", rawpeer.Describe(f))
		}
		p.wantNothing()
	})
}

func TestMalformedEnvelopesAreRefused(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.ackingNamespace(1)
		phone := h.phones[0]
		m := w.message(50)
		many := make([]*skaldpb.Entry, 65)
		for i := range many {
			many[i] = stored(phone, m, uint64(i+1), 0)
		}
		for _, f := range []*skaldpb.RelayFrame{
			{Envelope: &skaldpb.Envelope{Entries: many[:1]}}, agent.wrap(many...), agent.wrap(authorizeEntry(), authorizeEntry()),
		} {
			agent.send(f)
			agent.WantError("bad_request")
		}
		agent.exchange(agent.wrap(stored(phone, m, 0, 0), &skaldpb.Entry{}, stored(phone, w.message(70_000), 1, 0)),
			"bad_request", "bad_request", "payload_too_large")
		phone.connect().wantNothing()
	})
}
