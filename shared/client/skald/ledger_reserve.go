package skald

import (
	"errors"
	"time"
)

// A save reserves the send counters of a stretch of time, by raising PeerState.SendReserved. The next process continues
// above that, whatever its clock says. An Agent or a Client uses no counter that is not stored. An inbox may; see
// reserveLocked.
const (
	// While messages follow each other, each stretch is a quarter longer than the one before. So a busy sender rarely
	// saves, and only a busy one is far ahead of its clock after a restart.
	minStretch = time.Duration(minSpansReserved * minSpan)
	maxStretch = maxReservation - spareCounters
	// minSpansReserved is how many messages of a burst a save covers at least.
	minSpansReserved = 16
	// maxReservation bounds the lead after a restart. While it lasts, the peer drops the messages of a restored backup.
	maxReservation = 10 * time.Second
	// spareCounters are reserved behind each stretch, and used only while the Store fails. They last for at least 64
	// messages, so a device whose disk has filled can still say so.
	spareCounters = 64 * minSpan
)

// maxUnusedAlone is how many unused peers get their first counters from a save each. A reservation ends a peer's being
// unused, after which it cannot change its exchange key, and Forget keeps its place. So a few are worth their saves.
const maxUnusedAlone = 16

var errCountersExhausted = errors.New("the message counters are exhausted")

// isExhausted reports whether a reservation for the span could exceed maxCounter.
func (s span) isExhausted() bool { return s.above > maxCounter-maxSpan-uint64(maxReservation) }

// followsClock reports whether a later process passes the span by its clock alone.
func (s span) followsClock(now time.Time) bool {
	return counterAt(now) > 0 && s.end() <= counterAt(now)+uint64(handover)
}

// spare returns how many counters are kept for a failing Store. An inbox goes on by the clock instead.
func (l *ledger) spare() uint64 {
	if l.isInbox {
		return 0
	}
	return spareCounters
}

// reservedSpanLocked returns the next span of the peer at an index of the state, and reserves it if necessary. With an
// error it returns the span that it could not reserve.
func (l *ledger) reservedSpanLocked(peer int, now time.Time) (span, error) {
	p := &l.state.Peers[peer]
	s := l.spanLocked(p.Key, now)
	if s.isExhausted() {
		return s, errCountersExhausted
	}
	// A span grows while a slow save runs, and would then need the next save at once. So it may be narrowed to fit.
	narrowest := max(s.least, s.width/16)
	if s.above+narrowest+l.spare() > p.SendReserved {
		return s, l.reserveLocked(peer, now)
	}
	s.width = min(s.width, p.SendReserved-l.spare()-s.above)
	return s, nil
}

// spareSpanLocked returns a span of the stored reservation, in place of one that could not be reserved. It may be far
// behind the clock.
func (l *ledger) spareSpanLocked(peer int, wanted span) (_ span, ok bool) {
	p := &l.state.Peers[peer]
	firstSpare := p.SendReserved - min(l.spare(), p.SendReserved)
	s := span{above: max(l.positions[p.Key].last, min(wanted.above, firstSpare)), width: minSpan}
	return s, !l.isInbox && !s.isExhausted() && s.end() <= p.SendReserved
}

// reserveLocked reserves the next span of a peer, and a stretch behind it. A save writes the whole state, and a message to
// one peer is often followed by one to each, so it reserves for the others too.
//
// If the save fails, an inbox reserves counters that follow the clock in memory, which is as safe as restoring an old copy.
func (l *ledger) reserveLocked(peer int, now time.Time) error {
	goesOnUnsaved := l.isInbox && l.spanLocked(l.state.Peers[peer].Key, now).followsClock(now)
	stretch := l.nextStretchLocked(now)
	ends := map[int]uint64{}
	for _, i := range append(l.othersLocked(peer), peer) {
		s := l.spanLocked(l.state.Peers[i].Key, now)
		// A peer that is ahead of the clock must not get counters in memory along with the others.
		if !s.isExhausted() && (s.followsClock(now) || !goesOnUnsaved) {
			ends[i] = max(s.end(), counterAt(now)) + max(uint64(stretch), minSpansReserved*s.least) + l.spare()
		}
	}
	err := l.updateCountersLocked(goesOnUnsaved, func(s *State) {
		for i, end := range ends {
			s.Peers[i].SendReserved = max(s.Peers[i].SendReserved, end)
		}
	})
	if err != nil {
		return err
	}
	l.stretch = stretch
	l.stretchEnds = now.Add(stretch)
	return nil
}

// nextStretchLocked returns the time that the next save reserves. An inbox saves before each call anyway. And the jobs
// that share its exported state would not be in the order of their clocks until a long stretch had passed.
func (l *ledger) nextStretchLocked(now time.Time) time.Duration {
	if l.isInbox || now.Sub(l.stretchEnds) > maxStretch {
		return minStretch
	}
	return min(max(l.stretch+l.stretch/4, minStretch), maxStretch)
}

// othersLocked returns the indexes of the authorised peers that share the save for one peer. An inbox reserves for all
// its phones before each call anyway, so it spares no unused ones.
func (l *ledger) othersLocked(peer int) []int {
	var others, unused []int
	for i := range l.state.Peers {
		switch p := &l.state.Peers[i]; {
		case i == peer || p.Status != StatusAuthorized:
		case p.unused():
			unused = append(unused, i)
		default:
			others = append(others, i)
		}
	}
	if l.isInbox || len(unused) >= maxUnusedAlone {
		return append(others, unused...)
	}
	return others
}

// prepare reserves counters for all authorised peers, and returns why the state cannot be saved.
func (l *ledger) prepare() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.now()
	for i := range l.state.Peers {
		if l.state.Peers[i].Status != StatusAuthorized {
			continue
		}
		if _, err := l.reservedSpanLocked(i, now); err != nil {
			return err
		}
	}
	if l.unsaved == nil {
		return nil
	}
	return l.updateLocked(func(*State) error { return nil })
}
