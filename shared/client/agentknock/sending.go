package agentknock

import (
	"cmp"
	"context"
	"slices"
	"time"
)

// The comment on Desk states the rules that this file implements. These are their reasons.
//
// A response never waits. The desk acknowledges a request when OnMessage returns, and the relay then never delivers
// that request again. So if a program responded in OnMessage and exited, a response that still waited would be lost.
//
// A change waits because API Gateway may reorder frames. A revocation could overtake the client's last response. And
// a refusal names no client, so it is ambiguous while several changes are unanswered.
//
// If a program revokes a client and then responds to it while the revocation still waits, the response would reach a
// client that must not get it. So the response ends that wait, and is written behind the revocation.

// turnTimeout is how long a change waits for answers. By then the relay has almost certainly handled the earlier
// frames, and flow control may delay their answers for much longer than a revocation should wait.
const turnTimeout = 5 * time.Second

// operation is a frame that the relay answers: a response, or a change of a client's state. Desk.mu guards it.
type operation struct {
	frame  Frame
	turn   int64 // lower turns are sent first
	sentOn *Conn // the connection on which it was sent last
}

func byTurn(a, b *operation) int { return cmp.Compare(a.turn, b.turn) }

// putLast gives op the last turn. The caller holds d.mu.
func (d *Desk) putLast(op *operation) {
	d.lastTurn++
	op.turn = d.lastTurn
}

// awaitTurn waits until s may be written. If ctx ends or the desk stops, it returns early and ignores the error, which
// SetClientState meets again after it has written s.
func (d *Desk) awaitTurn(ctx context.Context, s *change) {
	hasTurn := func() bool {
		d.mu.Lock()
		defer d.mu.Unlock()
		return !s.held || len(d.ahead(s)) == 0
	}
	opens := d.Opens() // a connection may open and end before this goroutine sees it
	_ = d.until(ctx, "a connection", func() (bool, error) {
		return hasTurn() || d.conn.Load() != nil || d.Opens() > opens, nil
	})
	ctx, cancel := context.WithTimeout(ctx, turnTimeout)
	defer cancel()
	_ = d.until(ctx, "an answer", func() (bool, error) { return hasTurn(), nil })
}

// ahead returns the unanswered operations that s must not overtake: the earlier changes, and unless s activates
// its client, the earlier responses to that client. The caller holds d.mu.
func (d *Desk) ahead(s *change) (ops []*operation) {
	for _, other := range d.changes {
		if !d.seemsAnswered(other) {
			ops = append(ops, &other.operation)
		}
	}
	for _, o := range d.out {
		if !o.acked && o.frame.ClientID == s.frame.ClientID && s.frame.State != "active" {
			ops = append(ops, &o.operation)
		}
	}
	return slices.DeleteFunc(ops, func(op *operation) bool { return op.turn >= s.turn })
}

// releaseThrough ends the wait of the last change that matches, and of all changes before it. The caller holds d.mu.
func (d *Desk) releaseThrough(matches func(*change) bool) {
	found := false
	for _, s := range slices.Backward(d.changes) {
		found = found || matches(s)
		if found {
			s.held = false
		}
	}
}

// release is releaseThrough for a caller without d.mu, and also writes the changes.
func (d *Desk) release(matches func(*change) bool) {
	d.mu.Lock()
	d.releaseThrough(matches)
	d.mu.Unlock()
	d.flush()
}

// onStop writes the changes that still wait for their turn.
func (d *Desk) onStop() {
	d.release(func(*change) bool { return true })
}

// onOpen repeats all unfinished operations on a new connection.
func (d *Desk) onOpen(*Conn) {
	d.mu.Lock()
	d.caughtUp = false
	d.mu.Unlock()
	d.flush()
}

// flush returns when every operation that is not held has been written to the current connection, or at once if there is none.
func (d *Desk) flush() {
	d.writing <- struct{}{}
	defer func() { <-d.writing }()
	if c := d.conn.Load(); c != nil {
		sendOn(c, d.takeUnsent(c)...)
	}
}

// takeUnsent returns the frames that c has not carried yet and the due repetitions, in order, and marks them as sent. A
// response that the relay has acknowledged needs only a resume. Resumes come last, because no client waits for them.
func (d *Desk) takeUnsent(c *Conn) []Frame {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.inFlight.conn != c { // not in onOpen, because a call may write to c before that runs
		d.resetInFlight(c)
	}
	var unsent []*operation
	var resumes []Frame
	for _, s := range d.changes {
		if s.sentOn != c && !s.held || d.isRepetitionDue(s) {
			d.markInFlight(s, c)
			unsent = append(unsent, &s.operation)
		}
	}
	for _, o := range d.out {
		switch {
		case o.sentOn == c:
		case o.acked:
			o.sentOn = c
			resumes = append(resumes, Frame{Type: Resume, ClientID: o.frame.ClientID, RequestID: o.frame.RequestID})
		default:
			unsent = append(unsent, &o.operation)
		}
	}
	slices.SortFunc(unsent, byTurn)
	var frames []Frame
	for _, op := range unsent {
		op.sentOn = c
		frames = append(frames, op.frame)
	}
	return append(frames, resumes...)
}

// postpone moves what a retryable error refuses behind the other operations. The desk reconnects at such an error, so
// an operation that is refused again and again would hide the answers to all that follow it. The caller holds d.mu.
func (d *Desk) postpone(refusal Frame) {
	if refusal.RequestID == "" {
		// A quota may refuse one change on every connection, and the final refusals would then never add up.
		d.assignRefusals()
		d.postponeChanges()
		return
	}
	for _, o := range d.out {
		if o.frame.RequestID == refusal.RequestID {
			d.putLast(&o.operation)
		}
	}
}

// postponeChanges moves the oldest change, which the relay has refused, to the end. The later changes move with it,
// because the last one decides a client's state. If one of those revokes a client, a later response to that client
// would now overtake it, so such responses move too. The caller holds d.mu.
func (d *Desk) postponeChanges() {
	if len(d.changes) == 0 {
		return
	}
	var moved []*operation
	for _, s := range d.changes {
		moved = append(moved, &s.operation)
	}
	for _, o := range d.out {
		precedes := func(s *change) bool { return s.frame.ClientID == o.frame.ClientID && s.turn < o.turn }
		if slices.ContainsFunc(d.changes[1:], precedes) {
			moved = append(moved, &o.operation)
		}
	}
	slices.SortFunc(moved, byTurn)
	for _, op := range moved {
		d.putLast(op)
	}
}
