package invoke

import "time"

const (
	// slowFrame is well below the two seconds after which a peer's activity confirms a post.
	slowFrame = time.Second
	// caughtUp is a wait for the peer which shows that nothing was left in the socket.
	caughtUp = 250 * time.Millisecond
	// maxBacklogAge keeps the times of a peer that never pauses from standing still.
	maxBacklogAge = time.Minute
)

// backlog dates the events that may have waited in the socket behind a slow frame. The server dates an event when it
// reads it, and the functions take that time as proof that the peer has received earlier posts. A peer that left during
// the wait would lose them, so such events get the time of the slow frame.
type backlog struct {
	since   time.Time // the arrival of the slow frame; zero without a backlog
	resumed time.Time // when the last frame's handler returned
}

// arrival returns the earliest time at which an event may have arrived.
func (b *backlog) arrival(read time.Time) time.Time {
	if b.since.IsZero() || read.Sub(b.resumed) > caughtUp || read.Sub(b.since) > maxBacklogAge {
		return read
	}
	return b.since
}

// handled records that the handler of a frame with this arrival has returned.
func (b *backlog) handled(arrival, now time.Time) {
	*b = backlog{resumed: now}
	if now.Sub(arrival) > slowFrame {
		b.since = arrival
	}
}
