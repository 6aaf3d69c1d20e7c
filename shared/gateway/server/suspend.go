package server

import (
	"sync/atomic"
	"time"
)

// The server can be suspended for any length of time: by a signal, a closed laptop lid or a paused
// virtual machine. What peers send meanwhile is read only after it resumes. So a peer's silence is
// counted from the last resume at the earliest: each peer is pinged again, and gets the full time
// to answer.

// maxDelay is how late a tick must be to count as a suspension. Load alone does not delay one that long.
const maxDelay = 2 * tick

// suspendDetector detects suspensions by missed heartbeats. The keep-alive timer (wheel) calls beat on
// each tick while there are connections. All times are durations since Server.base.
type suspendDetector struct {
	due     atomic.Int64 // the time of the next beat, or 0 while the wheel is stopped
	resumed atomic.Int64
}

func (p *suspendDetector) beat(now, pause time.Duration) {
	p.resumed.Store(int64(p.resumedAt(now)))
	p.due.Store(int64(now + pause))
}

func (p *suspendDetector) stop() { p.due.Store(0) }

// resumedAt returns when the server last resumed. If a beat is overdue, that is now: the caller is
// running before the wheel has noticed.
func (p *suspendDetector) resumedAt(now time.Duration) time.Duration {
	if due := time.Duration(p.due.Load()); due != 0 && now-due > maxDelay {
		return now
	}
	return time.Duration(p.resumed.Load())
}

// sinceResume returns since, or the time of the last resume if that is later.
func (s *Server) sinceResume(since time.Duration) time.Duration {
	return max(since, s.suspendDetector.resumedAt(s.now()))
}
