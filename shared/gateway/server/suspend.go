package server

import (
	"sync/atomic"
	"time"
)

// A server may be stopped for any time: by a signal, the lid of a laptop, a pause of its
// machine. What the peers have sent meanwhile is read only then. So no silence begins
// before the last resume: each peer is asked again, and has all the time to answer.

// maxDelay is more than a tick of a busy server's wheel is late.
const maxDelay = 2 * tick

// suspendDetector notices that the server was stopped. The wheel beats it, as long as there are
// connections.
type suspendDetector struct {
	due     atomic.Int64 // of the next beat; 0: nobody beats it
	resumed atomic.Int64
}

func (p *suspendDetector) beat(now, pause time.Duration) {
	p.resumed.Store(int64(p.resumedAt(now)))
	p.due.Store(int64(now + pause))
}

func (p *suspendDetector) rest() { p.due.Store(0) }

// resumedAt is when the server has gone on after it was stopped for the last time. Who asks
// may be faster than the wheel.
func (p *suspendDetector) resumedAt(now time.Duration) time.Duration {
	if due := time.Duration(p.due.Load()); due != 0 && now-due > maxDelay {
		return now
	}
	return time.Duration(p.resumed.Load())
}

// running is since when a state that began at a time has lasted without a stop of the server.
func (s *Server) running(since time.Duration) time.Duration {
	return max(since, s.suspendDetector.resumedAt(s.now()))
}
