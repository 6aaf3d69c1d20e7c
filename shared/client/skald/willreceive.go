package skald

import "slices"

// This file is the client's part of a will.
//
// A will has no counter. Suppose that the acknowledgement of a will and its end is lost, and the relay repeats both. The
// end is dropped for its counter, so the will would be the last word on a device that is back. A client therefore stores
// the ids of its last wills.

// keptWills covers the 128 messages that a relay repeats at most, because an end follows each will.
const keptWills = 64

// openWill decrypts the agent's will. No counter guards the key of alarms against replays, so only a client uses it, and
// only for this kind.
func (m *member) openWill(agent Peer, nonce, ciphertext []byte) (Payload, bool) {
	if m.own != RoleClient {
		return Payload{}, false
	}
	aead, err := m.id.alarmCipher(agent.Exchange)
	if err != nil {
		return Payload{}, false
	}
	aad := AAD(NamespaceOf(agent.Key), agent.Key, m.id.PublicKey())
	framed, err := aead.Open(nil, nonce, ciphertext, aad[:])
	if err != nil {
		return Payload{}, false
	}
	plaintext, err := Unframe(framed)
	if err != nil {
		return Payload{}, false
	}
	p, err := ParsePayload(plaintext)
	return p, err == nil && p.Kind == KindWill
}

// receiveWill delivers a will unless it is a copy, and stores its id after OnEvent has returned.
//
// The event stays undecided until its turn, when the ids of all earlier wills are stored. So it does not end the wait of an
// earlier message for the clock either, which is right, because the date of a will says nothing of our clock.
func (l *link) receiveWill(from PublicKey, will Payload) {
	l.q.push(undecided(func() Event {
		if l.m.ledger.hasWill(will.ID) {
			return Dropped{From: from, Err: ErrReplay}
		}
		return Message{From: from, Payload: will}
	}), len(will.Body))
	l.whenHandled(func() {
		if err := l.m.ledger.rememberWill(will.ID); err != nil {
			l.fail(err)
		}
	})
}

func (l *ledger) hasWill(id string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Contains(l.state.Wills, id)
}

// rememberWill keeps the id in memory even if the save fails, as acceptUncommitted does with the counter of the end.
func (l *ledger) rememberWill(id string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if slices.Contains(l.state.Wills, id) {
		return nil
	}
	ids := append(slices.Clone(l.state.Wills), id)
	l.state.Wills = ids[max(len(ids)-keptWills, 0):]
	return l.updateLocked(func(*State) error { return nil })
}
