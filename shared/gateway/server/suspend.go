package server

import (
	"sync/atomic"
	"time"
)

// A server may be stopped for any time: by a signal, the lid of a laptop, a pause of its
// machine. What the peers have sent meanwhile is read only then. So no silence begins
// before the last resume: each peer is asked again, and has all the time to answer.

// maxPause is longer than the wheel of a busy server takes between two ticks.
const maxPause = 3 * tick

// suspendDetector notices that the server was stopped. The wheel beats it, as long as there are
// connections.
type suspendDetector struct {
	last    atomic.Int64 // 0: nobody beats it
	resumed atomic.Int64
}

func (p *suspendDetector) beat(now time.Duration) {
	p.resumed.Store(int64(p.resumedAt(now)))
	p.last.Store(int64(now))
}

func (p *suspendDetector) rest() { p.last.Store(0) }

// resumedAt is when the server has gone on after it was stopped for the last time. Who asks
// may be faster than the wheel.
func (p *suspendDetector) resumedAt(now time.Duration) time.Duration {
	if last := time.Duration(p.last.Load()); last != 0 && now-last > maxPause {
		return now
	}
	return time.Duration(p.resumed.Load())
}

// running is since when a state that began at a time has lasted without a stop of the server.
func (s *Server) running(since time.Duration) time.Duration {
	return max(since, s.suspendDetector.resumedAt(s.now()))
}
