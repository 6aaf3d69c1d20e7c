package invoke

import "time"

const (
	// slowFrame is well below the two seconds after which a peer's activity confirms a post.
	slowFrame = time.Second
	// caughtUp is the time spent waiting for the peer which shows that nothing was left in the socket. The waits add up,
	// because a steady sender never pauses that long.
	caughtUp = 250 * time.Millisecond
	// maxBacklogAge keeps the times of a peer that never pauses from standing still.
	maxBacklogAge = time.Minute
)

// backlog dates the events that may have waited in the socket behind a slow frame. The server dates an event when it
// reads it, and the functions take that time as proof that the peer has received earlier posts. A peer that left during
// the wait would lose them, so such events prove only what the slow frame does.
type backlog struct {
	since   time.Time     // the arrival of the slow frame; zero without a backlog
	resumed time.Time     // when the last frame's handler returned
	waited  time.Duration // for the peer, between the last slow frame and resumed
}

// arrival returns the earliest time at which an event may have arrived.
func (b *backlog) arrival(read time.Time) time.Time {
	if b.since.IsZero() || b.waitedUntil(read) > caughtUp || read.Sub(b.since) > maxBacklogAge {
		return read
	}
	return b.since
}

// waitedUntil adds the wait for the next event. There is none if the event was read together with an earlier one.
func (b *backlog) waitedUntil(read time.Time) time.Duration {
	return b.waited + max(read.Sub(b.resumed), 0)
}

// handled records that the handler of a frame has returned.
func (b *backlog) handled(read, now time.Time) {
	next := backlog{resumed: now}
	switch arrival := b.arrival(read); {
	case now.Sub(read) > slowFrame:
		next.since = arrival
	case arrival.Before(read):
		next.since = arrival
		next.waited = b.waitedUntil(read)
	}
	*b = next
}
