package skald

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"blindpost/shared/base/backoff"
	"blindpost/shared/dialect/skald/skaldpb"
)

const (
	// resendAfter is how long an envelope may go unanswered at first. It covers a cold start and 64
	// transactions on AWS.
	resendAfter = 5 * time.Second
	// refusedPause is the first pause after a gateway error; it doubles up to resendAfter.
	refusedPause = 100 * time.Millisecond
	// The bounds of a pause that the relay asks for.
	minPause, maxPause = 100 * time.Millisecond, 2 * time.Minute
	// An acknowledgement waits for the rest of its burst, or for an envelope to ride on. On API
	// Gateway each frame costs money, and the frames of a burst are further apart.
	ackDelay, textAckDelay = 20 * time.Millisecond, 200 * time.Millisecond
	// ackEvery is after how many deliveries it does not wait, so that a long burst keeps flowing.
	ackEvery = 32
)

// sender writes the envelopes and acknowledgements of a link with acknowledged delivery.
type sender struct {
	l    *link
	box  *outbox
	wake chan struct{} // holds one if run must look again

	// The rest is guarded by box.mu.
	number      uint64 // of the last envelope
	flights     []*flight
	command     *command
	pausedUntil time.Time // no stored message is sent before

	// deadline is when the flights are given up; it was set for a wait of so long.
	deadline time.Time
	wait     time.Duration
	// silent sums the waits since the last results, timeouts counts them.
	silent   time.Duration
	timeouts int
	// refusals counts the gateway errors since the last frame of the relay.
	refusals  int
	roundTrip time.Duration

	ack, ackSent uint64
	ackDue       time.Time // zero if none is to be sent
}

// command is a request that travels in an envelope.
type command struct {
	*request
	frame *skaldpb.RelayFrame
	// lastID is the last message that was held before it; leads says that it is the link's first list.
	lastID   uint64
	leads    bool
	inFlight bool
}

func newSender(l *link) *sender {
	return &sender{l: l, box: &l.m.outbox, wake: make(chan struct{}, 1)}
}

func (s *sender) poke() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// change changes the state, and has run look at it.
func (s *sender) change(f func()) {
	s.box.mu.Lock()
	defer s.box.mu.Unlock()
	f()
	s.poke()
}

// ask makes a request the outstanding command. The caller holds requestSlot.
func (s *sender) ask(r *request, f *skaldpb.RelayFrame) {
	s.change(func() {
		s.command = &command{request: r, frame: f, lastID: s.box.lastID, leads: s.number == 0 && r.want == replyAuthorizeOk}
	})
}

// flush writes all that may be sent now. The caller holds writeSlot.
func (s *sender) flush() error {
	for {
		f := s.nextFrame(time.Now())
		if f == nil {
			return nil
		}
		frame, err := encodeFrame(f)
		if err == nil {
			err = s.l.write(frame)
		}
		if err != nil {
			return err
		}
	}
}

func (s *sender) nextFrame(now time.Time) *skaldpb.RelayFrame {
	s.box.mu.Lock()
	defer s.box.mu.Unlock()
	next := s.nextFlightLocked(now)
	if next == nil && (s.ackDue.IsZero() || now.Before(s.ackDue)) {
		return nil
	}
	f := &skaldpb.RelayFrame{}
	if !s.ackDue.IsZero() {
		f.Ack, s.ackSent, s.ackDue = s.ack, s.ack, time.Time{}
	}
	if next != nil {
		f.Envelope = &skaldpb.Envelope{Number: next.number, Stream: s.box.stream, Entries: next.entries}
		if s.flights = append(s.flights, next); len(s.flights) == 1 {
			s.armLocked(now)
			s.poke()
		}
	}
	return f
}

func (s *sender) armLocked(now time.Time) {
	limit := s.l.m.cfg.RequestTimeout
	s.wait = min(backoff.After(s.timeouts+1, max(resendAfter, 2*s.roundTrip), max(limit, resendAfter)), limit-s.silent)
	s.deadline = now.Add(s.wait)
}

// run sends what becomes due, until the link ends.
func (s *sender) run() {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-s.wake:
		case <-timer.C:
		case <-s.l.ctx.Done():
			return
		}
		now := time.Now()
		if err := s.expire(now); err != nil {
			s.l.fail(err)
			return
		}
		if s.l.m.inOrder(s.l.ctx, s.flush) != nil {
			return // the link is ending
		}
		timer.Stop()
		if due := s.nextDue(now); !due.IsZero() {
			timer.Reset(time.Until(due))
		}
	}
}

// nextDue is the next time to look, after a look at since; zero if there is none.
func (s *sender) nextDue(since time.Time) time.Time {
	s.box.mu.Lock()
	defer s.box.mu.Unlock()
	due := s.ackDue
	sooner := func(t time.Time) {
		if due.IsZero() || t.Before(due) {
			due = t
		}
	}
	if len(s.flights) > 0 {
		sooner(s.deadline)
	}
	if s.pausedUntil.After(since) {
		sooner(s.pausedUntil)
	}
	return due
}

// expire gives up the flights whose results are overdue, so that their entries are sent again. It
// returns an error if the relay has been silent for RequestTimeout.
func (s *sender) expire(now time.Time) error {
	s.box.mu.Lock()
	defer s.box.mu.Unlock()
	if len(s.flights) == 0 || now.Before(s.deadline) {
		return nil
	}
	if _, stalled := s.l.q.stalled(); stalled || now.Sub(s.deadline) > resendAfter {
		s.armLocked(now) // we have not been reading, or were stopped: the results may be there
		return nil
	}
	if s.silent += s.wait; s.silent >= s.l.m.cfg.RequestTimeout {
		return fmt.Errorf("%w: no answer within %v", ErrSilent, s.l.m.cfg.RequestTimeout)
	}
	if s.wait >= resendAfter {
		s.timeouts++
	}
	for _, f := range s.flights {
		for _, o := range f.items {
			switch {
			case o == nil:
				s.command.inFlight = false
			case o.live():
				s.l.q.push(Fault{Err: fmt.Errorf("a live message to %v: %w", o.to, ErrUnconfirmed)}, 0)
			default:
				o.inFlight = false
			}
		}
	}
	s.flights = nil
	return nil
}

// refused handles a gateway error. It does not say which frame was refused, so all are sent again,
// after a pause in which the results may still come.
func (s *sender) refused() {
	s.change(func() {
		s.refusals++
		pause := backoff.After(s.refusals, refusedPause, resendAfter)
		at := time.Now().Add(pause)
		if len(s.flights) > 0 && at.Before(s.deadline) {
			s.deadline, s.wait = at, pause
		}
		s.ackByLocked(at)
	})
}

func (s *sender) ackByLocked(at time.Time) {
	if s.ack != 0 && (s.ackDue.IsZero() || at.Before(s.ackDue)) {
		s.ackDue = at
	}
}

// acknowledge has the deliveries up to a number acknowledged; 0 repeats the last acknowledgement.
func (s *sender) acknowledge(number uint64) {
	s.change(func() {
		s.ack, s.refusals = max(s.ack, number), 0
		delay := ackDelay
		if s.ack-s.ackSent >= ackEvery && s.ackSent != 0 {
			delay = 0
		} else if s.l.w.text.Load() {
			delay = textAckDelay
		}
		s.ackByLocked(time.Now().Add(delay))
	})
}

// results applies the answer to an envelope. That to one that was given up does not count: a later
// copy may have another result.
func (s *sender) results(r *skaldpb.Results) {
	s.change(func() {
		now := time.Now()
		i := slices.IndexFunc(s.flights, func(f *flight) bool { return f.number == r.GetEnvelope() })
		if i < 0 {
			return
		}
		f := s.flights[i]
		if len(r.GetResults()) != len(f.items) {
			_ = s.l.protocolFault(errors.New("not one result for each entry"))
			return
		}
		s.flights = slices.Delete(s.flights, i, i+1)
		s.silent, s.timeouts, s.refusals, s.roundTrip = 0, 0, 0, min(now.Sub(f.sent), s.l.m.cfg.RequestTimeout/2)
		s.armLocked(now)
		for i, result := range r.GetResults() {
			if o := f.items[i]; o == nil {
				s.answeredLocked(result)
			} else {
				s.resultLocked(o, f.entries[i], result, now)
			}
		}
		s.box.mu.notify()
	})
}

// answeredLocked settles the command. One that has met the rate limit fails: it would hold up a
// revocation for a minute, and the relay never limits those.
func (s *sender) answeredLocked(r *skaldpb.Result) {
	c, a := s.command, answer{frame: r.GetAnswer()}
	s.command = nil
	switch e := r.GetAnswer().GetError(); {
	case e != nil:
		a = answer{err: newRelayError(e.GetCode(), e.GetMessage(), false)}
		s.l.q.push(Fault{Err: a.err}, 0)
	case r.GetRetry():
		a = answer{err: fmt.Errorf("%w: the relay has given up this connection", ErrNotConnected)}
	case replyOf(r.GetAnswer()) != c.want:
		a = answer{err: fmt.Errorf("%w: the answer is of another request", ErrProtocol)}
	}
	c.answered <- a
}

func (s *sender) resultLocked(o *outgoing, sent *skaldpb.Entry, r *skaldpb.Result, now time.Time) {
	if r.GetRetry() && !o.live() {
		o.inFlight, o.written = false, false
		pause := time.Duration(r.GetRetryAfterMs()) * time.Millisecond
		if pause == 0 && sent.GetAfter() != 0 || now.Before(s.pausedUntil) {
			return // it came behind one that was not stored
		}
		pause = min(max(pause, minPause), maxPause)
		if s.pausedUntil = now.Add(pause); r.GetRetryAfterMs() != 0 {
			s.l.q.push(Throttled{RetryIn: pause}, 0)
		}
		return
	}
	var err error
	switch e := r.GetAnswer().GetError(); {
	case e != nil:
		err = newRelayError(e.GetCode(), e.GetMessage(), false)
	case o.live() && r.GetAnswer().GetPeerOffline() != nil:
		s.l.q.push(PeerOffline{Peer: o.to}, 0)
	case r.GetRetry():
		err = fmt.Errorf("a live message to %v: %w", o.to, ErrUnconfirmed)
	case r.GetAnswer() != nil:
		err = fmt.Errorf("%w: a message has the answer of a request", ErrProtocol)
	}
	if err != nil && o.receipt == nil {
		s.l.q.push(Fault{Err: err}, 0)
	}
	if q := s.box.queues[o.to]; q != nil && !o.live() {
		q.refused = err != nil
	}
	s.box.settleLocked(o, err)
}

// finish is the last use of a link whose Run was told to stop: it waits for the results of what is
// held, unless the rate limit is in the way, and acknowledges what was handled.
func (s *sender) finish(ctx context.Context) {
	_ = s.box.mu.await(ctx, func() bool {
		return len(s.box.ring) == 0 || time.Now().Before(s.pausedUntil)
	})
	s.change(func() {
		if !s.ackDue.IsZero() {
			s.ackDue = time.Now()
		}
	})
	_ = s.l.m.inOrder(ctx, s.flush) // without it the relay sends them again, and they are replays
}
