package inbox

import "slices"

// Each phone's notifications have consecutive sequence numbers, and the phone counts each gap as a lost notification.
// So a notification must keep its number when it is sent again. A queued notification's number is saved with it in the
// outbox. Any other is saved in phone.unconfirmed, under the Options.ID with which its caller retries.

// maxUnconfirmed bounds phone.unconfirmed, because a caller that fails may never retry. The bound leaves room for one
// batch in flight besides the older entries.
const maxUnconfirmed = 2 * maxBatch

// unconfirmedNumber belongs to a notification outside the outbox, which the relay may or may not have.
type unconfirmedNumber struct {
	ID     string `json:"id"`
	Number uint64 `json:"number"`
}

// assignNumber sets the sequence number for t, the delivery of a notification to one phone. A retry gets the number of
// its first attempt.
func (m *Machine) assignNumber(t *target) {
	c := t.call
	p := t.phone
	if i := slices.IndexFunc(p.unconfirmed, func(u unconfirmedNumber) bool { return u.ID == c.note.id }); i >= 0 {
		t.number = p.unconfirmed[i].Number
		t.note.reuseNumber()
		return
	}
	t.number = m.nextNumber(p)
	if c.options.ID != "" && !c.options.Queue {
		kept := p.unconfirmed[max(0, len(p.unconfirmed)-maxUnconfirmed+1):]
		p.unconfirmed = append(kept, unconfirmedNumber{ID: c.note.id, Number: t.number})
	}
}

// nextNumber uses up a number of a phone's series.
func (m *Machine) nextNumber(p *phone) uint64 {
	p.number++
	m.out.Save = true
	return p.number
}

// forgetNumber removes the target's entry from the unconfirmed numbers, once its caller has no reason to retry.
func (m *Machine) forgetNumber(t *target) {
	p := t.phone
	if i := slices.IndexFunc(p.unconfirmed, func(u unconfirmedNumber) bool { return u.ID == t.call.note.id }); i >= 0 {
		p.unconfirmed = slices.Delete(p.unconfirmed, i, i+1)
		m.out.SaveLater = true
	}
}

// releaseNumbers frees the numbers of a message that the relay has certainly not stored. Its callers get an error, so the
// phone must not also count a loss. Queued notifications keep their numbers, because they will be sent again. So does a
// retried call, because its first attempt may have arrived.
func (m *Machine) releaseNumbers(p *phone, msg *Message) {
	for _, t := range slices.Backward(msg.targets) {
		isLatest := t.number != 0 && t.number == p.number
		if isLatest && !t.call.options.Queue && t.note != noteNumberReused {
			m.forgetNumber(t)
			t.number = 0
			p.number--
			m.out.Save = true
		}
	}
}
