package agentknock

import (
	"slices"
	"time"
)

// This file matches the relay's answers to the changes of clients' states. sending.go decides when a change is first
// written. The callers of these functions hold Desk.mu.
//
// A program sets a client active and then suspended, and both changes are released together. If API Gateway swaps them,
// the relay confirms both and goes on serving the client. The answers cannot show that, because they may be swapped
// too. So the desk repeats the suspension, which is harmless because the relay confirms a state that is set again. It
// also repeats a refused one: a pending client's suspension is refused if it overtakes the activation.

// change is a requested change of a client's state.
type change struct {
	operation
	held       bool // it waits for its turn, and must not be written yet
	overlapped bool // it was written while an earlier change of its client was unanswered
	superseded bool // a later change of its client has been requested
	obsolete   bool // a later change has been confirmed, and resending this one would undo that
	guesses    int  // how often this revocation was spared a refusal that may have been its own

	// answered says that err is the first answer, and that only the repetition is outstanding.
	answered bool
	// repeatBy is when the repetition is written at the latest. It is zero if none waits to be written.
	repeatBy time.Time

	done bool
	err  error // provisional until done
}

func (s *change) revokes() bool { return s.frame.State == "revoked" }

func (s *change) sameClient(other *change) bool { return s.frame.ClientID == other.frame.ClientID }

func (s *change) waitsToRepeat() bool { return !s.repeatBy.IsZero() }

// inFlight has the changes that await an answer on one connection. A final refusal names no client, so refusals are
// collected until every change that has no confirmation must have been refused.
type inFlight struct {
	conn     *Conn
	changes  []*change // in the order of writing
	refusals []Frame   // never more than changes
}

// presumedRefused returns the changes that the refusals belong to if nothing was reordered.
func (f *inFlight) presumedRefused() []*change { return f.changes[:len(f.refusals)] }

// hasClientOf reports whether a change of the same client as s awaits an answer.
func (f *inFlight) hasClientOf(s *change) bool { return slices.ContainsFunc(f.changes, s.sameClient) }

// takeConfirmed removes and returns the change that a client_state confirms, or nil. Of equal changes it prefers the oldest
// that is not presumed refused: in a pending client's "suspended, active, suspended", the first suspension fails.
func (f *inFlight) takeConfirmed(confirmation Frame) *change {
	for _, s := range slices.Concat(f.changes[len(f.refusals):], f.presumedRefused()) {
		if s.frame.ClientID == confirmation.ClientID && s.frame.State == confirmation.State {
			f.changes = without(f.changes, s)
			return s
		}
	}
	return nil
}

func without(changes []*change, s *change) []*change {
	return slices.DeleteFunc(changes, func(other *change) bool { return other == s })
}

// addChange appends s, and cancels the repetition of its client's previous change.
func (d *Desk) addChange(s *change) {
	for _, earlier := range slices.Clone(d.changes) {
		if !earlier.sameClient(s) {
			continue
		}
		earlier.superseded = true
		if earlier.waitsToRepeat() {
			d.finish(earlier)
		}
	}
	d.putLast(&s.operation)
	d.changes = append(d.changes, s)
}

// markInFlight records that s is about to be written to c. A repetition is not repeated in turn.
func (d *Desk) markInFlight(s *change, c *Conn) {
	s.overlapped = s.sentOn != c && d.inFlight.hasClientOf(s)
	s.repeatBy = time.Time{}
	d.inFlight.changes = append(d.inFlight.changes, s)
}

// resetInFlight gives up the answers of the connection before c, and finishes the changes that c must not carry.
func (d *Desk) resetInFlight(c *Conn) {
	for i, s := range d.inFlight.presumedRefused() {
		switch {
		case s.answered:
		case s.superseded && s.frame.State == "suspended":
			// A pending client's suspension is refused, and the answer to its activation is lost. If the suspension were
			// resent, it would now succeed, and close that client's connections with a final code.
			d.settle(s, &RelayError{d.inFlight.refusals[i]})
		case !s.obsolete:
			s.err = &RelayError{d.inFlight.refusals[i]}
		}
	}
	d.inFlight = inFlight{conn: c}
	for _, s := range slices.Clone(d.changes) {
		if s.obsolete || s.answered && s.superseded {
			d.finish(s)
		}
	}
}

// seemsAnswered reports whether s has had an answer, or presumably a refusal. Later changes do not wait for it then.
func (d *Desk) seemsAnswered(s *change) bool {
	return s.answered || s.err != nil || slices.Contains(d.inFlight.presumedRefused(), s)
}

func (d *Desk) isRepetitionDue(s *change) bool {
	if !s.waitsToRepeat() {
		return false
	}
	return !d.inFlight.hasClientOf(s) || !time.Now().Before(s.repeatBy)
}

// onAnswer handles a client_state, or a final refusal that names no exchange.
func (d *Desk) onAnswer(f Frame) {
	if len(d.inFlight.changes) == 0 {
		return
	}
	if f.Type == Error {
		d.inFlight.refusals = append(d.inFlight.refusals, f)
	} else if s := d.inFlight.takeConfirmed(f); s != nil {
		d.settle(s, nil)
	}
	if len(d.inFlight.refusals) == len(d.inFlight.changes) {
		d.assignRefusals()
	}
}

// maxGuesses bounds how often a revocation is resent although it may have been refused. The revocations of unknown clients
// could otherwise use up the rate limit of each new connection, and no later change would ever be applied.
const maxGuesses = 3

// assignRefusals gives the collected refusals to the oldest changes in flight. That is a guess while there are more changes
// than refusals. If API Gateway swaps a revocation and a forbidden change, and the revocation then meets the rate limit,
// the guess would end it unapplied. So a revocation gets no such refusal, and the next connection resends it.
func (d *Desk) assignRefusals() {
	isGuess := len(d.inFlight.refusals) < len(d.inFlight.changes)
	for i, s := range d.inFlight.presumedRefused() {
		if isGuess && s.revokes() && s.guesses < maxGuesses {
			s.guesses++
			continue
		}
		d.settle(s, &RelayError{d.inFlight.refusals[i]})
	}
	d.inFlight.changes = slices.Delete(d.inFlight.changes, 0, len(d.inFlight.refusals))
	d.inFlight.refusals = nil
}

// settle finishes s with the relay's answer, or schedules its repetition.
func (d *Desk) settle(s *change, err error) {
	s.err = err
	// Nothing undoes a revocation, and the state of a superseded change no longer matters.
	needsProtection := !s.revokes() && !s.superseded
	if needsProtection && s.overlapped {
		s.answered = true
		s.repeatBy = time.Now().Add(turnTimeout)
		time.AfterFunc(turnTimeout, d.flush) // in case the earlier change's answer is lost
		return
	}
	d.finish(s)
	if needsProtection && err == nil {
		d.markObsoleteBefore(s)
	}
}

// markObsoleteBefore keeps the next connection from undoing s, a client's last change. If the answer to "active" is lost
// and a later "suspended" has returned, only "active" would be resent.
func (d *Desk) markObsoleteBefore(s *change) {
	for _, earlier := range d.changes {
		if earlier.sameClient(s) && !earlier.revokes() {
			earlier.obsolete = true
		}
	}
}

// finish makes SetClientState return s.err.
func (d *Desk) finish(s *change) {
	s.done = true
	d.changes = without(d.changes, s)
}
