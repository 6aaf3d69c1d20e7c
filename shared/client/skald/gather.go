package skald

import (
	"sync"
	"time"
)

// API Gateway allows one envelope in flight, so a message that just misses an envelope waits for a whole round trip
// through the relay's queue. An inbox knows when more messages are about to follow, and has the envelope wait for them.

// gatherLimit is the longest wait of an envelope. The awaited messages may be held up by a slow disk or a full outbox.
const gatherLimit = 50 * time.Millisecond

// gather holds back the link's next envelope until done is called, or for gatherLimit. done may be called repeatedly.
// It has no effect on a link whose envelopes do not wait for each other.
func (l *link) gather() (done func()) {
	s := l.sender
	if s == nil || !l.w.text.Load() {
		return func() {}
	}
	s.change(func() { s.gathering++ })
	end := sync.OnceFunc(func() { s.change(func() { s.gathering-- }) })
	limit := time.AfterFunc(gatherLimit, end)
	return func() {
		limit.Stop()
		end()
	}
}

// gatherFirst lets the link's first envelope, which has the list of phones, wait for the messages of an inbox's open
// calls. The inbox makes those only when it hears of the connection, and then calls endFirstGather.
func (l *link) gatherFirst() {
	if l.m.urgent.Load() {
		l.firstGathered = l.gather()
	}
}

// endFirstGather ends the wait of gatherFirst, if there is one.
func (m *member) endFirstGather() {
	if l := m.current(); l != nil && l.firstGathered != nil {
		l.firstGathered()
	}
}
