package inbox_test

import (
	"errors"
	"slices"
	"time"

	"blindpost/internal/app/card"
	"blindpost/internal/app/inbox"
	"blindpost/internal/app/inbox/inboxtest"
	"blindpost/internal/app/passkey"
	"blindpost/internal/app/passkey/passkeytest"
)

// vote is an answer that a phone has sent.
type vote struct {
	call *call
	from *device
	yes  bool
	// wellFormed is false for an answer that must never count.
	wellFormed bool
	// signer has signed it without a fault, if anything has.
	signer *passkeytest.Authenticator
	// delivered says that the computer has got it, and stands that it counts by the model.
	delivered, stands bool
}

// election is the model of requests that need more than a plain yes. It decides by itself which answers count, and
// compares that with the machine after each one.
type election struct {
	*world
	total *tally
	votes map[string]*vote
	// pinned has the phones' passkeys.
	pinned map[*device]*passkeytest.Authenticator
}

// addGuardPhone adds a web app that knows of approvals and passkeys.
func (w *world) addGuardPhone() *device {
	d := w.addPhone(true)
	d.features = inboxtest.GuardFeatures
	w.m.SetFeatures(d.key, d.features)
	return d
}

// simulateApprovals runs three minutes of random requests, answers and faults. It then reconnects every phone, and
// checks that each was told the true outcome of its answers.
func (w *world) simulateApprovals(total *tally) {
	e := &election{world: w, total: total, votes: map[string]*vote{}, pinned: map[*device]*passkeytest.Authenticator{}}
	w.received = e.check
	for range 2 + w.rng.IntN(3) {
		if kind := w.rng.IntN(8); kind < 2 {
			w.addPhone(kind == 1)
		} else {
			e.pin(w.addGuardPhone())
		}
	}
	w.connect()
	for end := w.now.Add(3 * time.Minute); w.now.Before(end); w.run(w.between(0, 3*time.Second)) {
		e.act(w.phones[w.rng.IntN(len(w.phones))])
	}
	w.run(3 * time.Minute)
	for _, d := range w.phones {
		w.setPage(d, closed)
		w.setPage(d, visible)
	}
	w.run(time.Minute)
	for id, v := range e.votes {
		e.checkOutcome(id, v)
	}
}

// act performs one random event; n is a percentile. Those below 30 are skipped while the computer sleeps.
func (e *election) act(d *device) {
	n := e.rng.IntN(100)
	if e.now.Before(e.awake) && n < 30 {
		return
	}
	switch {
	case n < 14:
		e.ask()
	case n < 16 && len(e.calls) > 0:
		e.giveUp(e.calls[len(e.calls)-1])
	case n < 17 && d != e.phones[0]:
		d.removed = true
		e.computer(e.setPhones)
	case n < 20 && d.features != nil && !d.removed:
		e.pin(d)
	case n < 30:
		e.setPage(d, visible)
	case n < 34:
		e.setPage(d, page(e.rng.IntN(3)))
	case n < 36:
		e.outage(e.between(0, 20*time.Second))
	case n < 37:
		e.sleep(e.between(5*time.Second, 40*time.Second))
	default:
		e.vote(d)
	}
}

// pin gives a phone a new passkey, another phone's, or none.
func (e *election) pin(d *device) {
	before := e.pinned[d]
	switch e.rng.IntN(6) {
	case 0:
		e.pinned[d] = nil
	case 1:
		e.pinned[d] = e.pinned[e.phones[e.rng.IntN(len(e.phones))]]
	default:
		e.pinned[d] = new(passkeytest.New())
	}
	for _, v := range e.votes {
		isOpen := !v.call.Done && v.call.card.Verify
		if isOpen && v.from == d && before != e.pinned[d] {
			v.stands = false
		}
	}
	var key *passkey.Key
	if e.pinned[d] != nil {
		key = e.pinned[d].Key()
	}
	e.computer(func() { e.m.SetPasskey(d.key, key) })
}

func (e *election) ask() {
	r := inbox.Request{Card: card.Card{Type: card.Approval, Title: "Drop the table?", Approvals: []int{0, 2, 2, 2, 3}[e.rng.IntN(5)]}}
	r.Card.Verify = r.Card.Approvals == 0 || e.rng.IntN(2) == 0
	r.ConnectTimeout = time.Hour
	if e.rng.IntN(3) == 0 {
		for range 3 { // a phone may be named twice
			r.Phones = append(r.Phones, e.phones[e.rng.IntN(len(e.phones))].key)
		}
	}
	c := e.newCall(e.between(10*time.Second, 2*time.Minute), r.Options)
	c.card = &r.Card
	c.text = r.Card.Title
	chosen := 0
	for _, d := range e.phones {
		if c.isFor(d) {
			chosen++
		}
	}
	var err error
	c.Call, err = e.m.Ask(e.now, c.deadline, c.id, r)
	if errors.Is(err, inbox.ErrTooFewPhones) != (chosen > 0 && chosen < r.Card.Approvals) {
		e.fail("asking %d phones for %d approvals: %v", chosen, r.Card.Approvals, err)
	}
	if err == nil {
		e.calls = append(e.calls, c)
		e.computer(func() {})
	}
}

// vote has a phone answer a card, perhaps again, or misbehave.
func (e *election) vote(d *device) {
	if d.page != visible || len(e.calls) == 0 {
		return
	}
	if d.features == nil {
		c := e.calls[len(e.calls)-1]
		e.votes[e.approvePlain(d, c.id)] = &vote{call: c, from: d, yes: true}
		return
	}
	cards := d.cards.Cards()
	if len(cards) == 0 {
		return
	}
	r := cards[e.rng.IntN(len(cards))]
	v := &vote{from: d, yes: e.rng.IntN(8) > 0, wellFormed: true}
	v.call = e.calls[slices.IndexFunc(e.calls, func(c *call) bool { return c.id == r.ID })]
	if e.rng.IntN(10) == 0 {
		r.Hash = "of another body"
		v.wellFormed = false
	}
	answer := r.Answer(card.Response{Yes: v.yes})
	if v.yes && r.Card.Verify {
		answer = r.Signed(e.sign(v, r))
	}
	e.votes[e.fromPhone(d, answer)] = v
}

// sign returns the assertion for a yes. Only a faultless one sets the vote's signer.
func (e *election) sign(v *vote, r inboxtest.Request) *passkey.Assertion {
	signer := e.pinned[v.from]
	if signer == nil || e.rng.IntN(10) == 0 {
		signer = e.pinned[e.phones[e.rng.IntN(len(e.phones))]]
	}
	if signer == nil {
		return nil
	}
	yes := card.Response{Yes: true}
	switch e.rng.IntN(16) {
	case 0:
		return nil
	case 1, 2:
		faulty := *signer
		passkeytest.Faults[e.rng.IntN(len(passkeytest.Faults))].Plant(&faulty)
		return faulty.Get(r.Challenge(yes))
	case 3:
		return signer.Get(r.Challenge(card.Response{}))
	case 4: // a replay: all cards with the same terms have the same hash
		r.ID = "an earlier request"
		return signer.Get(r.Challenge(yes))
	case 5:
		r.Hash = "of a body that was shown instead"
		return signer.Get(r.Challenge(yes))
	}
	v.signer = signer
	return signer.Get(r.Challenge(yes))
}

// approvers returns the phones whose yes to a call stands.
func (e *election) approvers(c *call) (keys []inbox.Key) {
	for _, d := range e.phones {
		for _, v := range e.votes {
			if v.call == c && v.from == d && v.yes && v.stands && !d.removed {
				keys = append(keys, d.key)
				break
			}
		}
	}
	return keys
}

// check compares the machine with the model after a stored payload. open are the calls that were open before it.
func (e *election) check(in inbox.Payload, open []*call) {
	v := e.votes[in.ID]
	isCopy := v.delivered
	v.delivered = true
	c := v.call
	if isCopy || !slices.Contains(open, c) {
		return
	}
	v.stands = v.wellFormed && c.isFor(v.from) && !c.cancelled && e.now.Before(c.deadline)
	if v.yes && c.card.Verify {
		v.stands = v.stands && v.signer != nil && v.signer == e.pinned[v.from]
	}
	approvers := e.approvers(c)
	voters := map[any]bool{}
	for _, key := range approvers {
		if c.card.Verify {
			voters[e.pinned[e.device(key)]] = true
		} else {
			voters[key] = true
		}
	}
	settles := v.stands && (!v.yes || len(voters) >= max(c.card.Approvals, 1))
	if c.Done != settles {
		e.fail("%s needs %d approvals and has %d; after %+v it is done: %v", c.id, c.card.Approvals, len(voters), *v, c.Done)
	}
	if settles && (c.Answer.Yes != v.yes || (v.yes && !slices.Equal(c.Answer.Approvers, approvers))) {
		e.fail("%s has ended with %+v after %+v", c.id, c.Answer, *v)
	}
	if settles && v.yes && len(voters) > 1 {
		e.total.seconded++
	}
	if settles && v.yes && c.card.Verify {
		e.total.verified++
	}
}

// checkOutcome checks what a phone has been told in the end.
func (e *election) checkOutcome(id string, v *vote) {
	c := v.call
	if v.from.removed || v.from.features == nil {
		if v.from.outcomes[id] {
			e.fail("a phone that cannot approve %s is told that it has", c.id)
		}
		return
	}
	var want []string
	switch {
	case !v.stands:
		want = []string{"late", "refused"}
	case c.Err != nil:
		want = []string{"lapsed"}
		e.total.lapsed++
	case c.Answer.Yes != v.yes:
		want = []string{"overruled"}
		e.total.overruled++
	default:
		want = []string{"taken"}
	}
	if got := v.from.cards.Outcome(id); !slices.Contains(want, got) {
		e.fail("%s has ended with %+v and %v, and the phone of %+v is told %q", c.id, c.Answer.Response, c.Err, *v, got)
	}
}
