package skald

import (
	"sync"
	"time"
)

// API Gateway allows one envelope in flight, so a message that just misses an envelope waits for a whole round trip
// through the relay's queue. An inbox knows when more messages are about to follow, and has the envelope wait for them.

const (
	// gatherLimit is the longest wait of an envelope for the rest of a step, which may be held up by a slow disk or a full
	// outbox.
	gatherLimit = 50 * time.Millisecond
	// firstGatherLimit ends the wait of the first envelope if an expected caller has been killed, or the disk hangs.
	firstGatherLimit = 2 * time.Second
)

// gather holds back the link's next envelope until done is called, or for gatherLimit. done may be called repeatedly.
// It has no effect on a link whose envelopes do not wait for each other.
func (l *link) gather() (done func()) { return l.gatherUpTo(gatherLimit) }

func (l *link) gatherUpTo(limit time.Duration) (done func()) {
	s := l.sender
	if s == nil || !l.w.text.Load() {
		return func() {}
	}
	s.change(func() { s.gathering++ })
	end := sync.OnceFunc(func() { s.change(func() { s.gathering-- }) })
	timer := time.AfterFunc(limit, end)
	return func() {
		timer.Stop()
		end()
	}
}

// gatherFirst lets the link's first envelope, which has the list of phones, wait for the messages of an inbox's
// calls. The inbox makes those only when it hears of the connection, and then calls endFirstGather, also if it has none.
//
// While OnEvent has earlier events, the inbox may hear late or never, because the handler may wait for this very
// envelope. The envelope then waits only for open calls, and briefly.
func (l *link) gatherFirst() {
	switch {
	case !l.m.hasInbox:
	case l.q.isIdle():
		l.firstGathered = l.gatherUpTo(firstGatherLimit)
	case l.m.urgent.Load():
		l.firstGathered = l.gather()
	}
}

// endFirstGather ends the wait of gatherFirst, if there is one.
func (m *member) endFirstGather() {
	if l := m.current(); l != nil && l.firstGathered != nil {
		l.firstGathered()
	}
}
