package inbox

import (
	"errors"
	"fmt"
	"slices"
)

// A request can demand approvals from several phones, or a passkey's signature (Verify). This file counts the approvals,
// and detects when too few phones are left to give them. A target is one phone's part in a call.

// ErrTooFewPhones says that a request needs more approvals than it has phones.
var ErrTooFewPhones = errors.New("too few phones")

// UnapprovableError says that a request can no longer get the approvals that it needs.
type UnapprovableError struct {
	Needed, Possible int
	// Obstacles says why chosen phones cannot approve. Phones that were removed are not listed.
	Obstacles []Warning
}

func (e *UnapprovableError) Error() string {
	if e.Possible == 0 {
		return "no phone can approve this request"
	}
	return fmt.Sprintf("the request needs %d approvals, but can get only %d", e.Needed, e.Possible)
}

// needed is how many phones must say yes.
func (r *request) needed() int { return max(r.card.Approvals, 1) }

// checkApprovals refuses a request for which the paired phones are too few.
func (m *Machine) checkApprovals(c *Call) error {
	needed := c.request.needed()
	if needed > 1 && c.request.confirm {
		return errors.New("a request with several approvals cannot be confirmed by its caller")
	}
	chosen := 0
	for _, p := range m.phones {
		if c.chooses(p.key) {
			chosen++
		}
	}
	if chosen > 0 && chosen < needed { // without any, the call ends with ErrNoPhone
		return fmt.Errorf("%w: the request needs %d approvals, but would go to only %d", ErrTooFewPhones, needed, chosen)
	}
	return nil
}

// approvals counts the distinct voters among the targets that have approved and those for which include returns true.
func (c *Call) approvals(include func(*target) bool) int {
	voters := map[string]bool{}
	for _, t := range c.targets {
		if t.request.isApproved() || include(t) {
			voters[t.voter()] = true
		}
	}
	return len(voters)
}

// voter identifies who a yes counts for. Phones that share a passkey count once.
func (t *target) voter() string {
	if t.call.request.card.Verify && t.phone.passkey != nil {
		return string(t.phone.passkey.PublicKey)
	}
	return string(t.phone.key[:])
}

// obstacle returns why a phone cannot say yes to a request, or "". It does not cover a failed delivery.
func (t *target) obstacle() Problem {
	switch {
	case t.request.form == formNotice:
		return CannotShow
	case t.call.request.card.Verify && t.phone.passkey == nil:
		return NoPasskey
	}
	return ""
}

// isUnapprovable reports whether too few phones are left for a request that needs more than a plain yes.
func (c *Call) isUnapprovable() bool {
	canApprove := func(t *target) bool { return t.obstacle() == "" && !t.refused() }
	return c.request.card.IsGuarded() && c.approvals(canApprove) < c.request.needed()
}

// unapprovable is the error of a call for which isUnapprovable holds.
func (m *Machine) unapprovable(c *Call) error {
	e := &UnapprovableError{Needed: c.request.needed(), Possible: c.approvals(func(t *target) bool { return t.obstacle() == "" })}
	if e.Possible >= e.Needed {
		refused := c.targets[slices.IndexFunc(c.targets, func(t *target) bool { return t.refused() && !t.request.isApproved() })]
		m.addWarning(c, refused.refusal())
		return refused.result.Err
	}
	for _, t := range c.targets {
		if problem := t.obstacle(); problem != "" && !t.request.isApproved() {
			e.Obstacles = append(e.Obstacles, Warning{Problem: problem, Phone: t.phone.key})
		}
	}
	return e
}

// endApprovals records the approvers of a request that is ending. Phones whose yes was waiting for others are told the
// result: approved (Taken), rejected by another answer (Overruled), or ended without a decision (Lapsed).
func (c *Call) endApprovals(err error) {
	outcome := Lapsed
	switch {
	case err == nil && c.Answer.Yes:
		outcome = Taken
	case err == nil:
		outcome = Overruled
	}
	for _, t := range c.targets {
		if t.request.isApproved() {
			c.Answer.Approvers = append(c.Answer.Approvers, t.phone.key)
		}
		t.reviseAcks(outcome)
	}
}

// reviseAcks gives the yeses of a phone that were [Counted] their final outcome.
func (t *target) reviseAcks(outcome Outcome) {
	for _, k := range t.phone.acks {
		if k.request == t.call.request.id && k.outcome == Counted {
			k.outcome = outcome
			k.due = true
			k.tries = 0
		}
	}
}
