package server

import (
	"sync"
	"time"
)

// Something on the way may cut connections that are silent for some time: a proxy or a load
// balancer, whose limit is shorter than the time between two pings. Clients then come back
// again and again. It shows in ends without a close frame, all after the same silence.

const (
	cutsToWarn = 8 // ends that have to agree before it is said; by chance they never do
	cutSpread  = time.Second
	cutAtLeast = 3 * time.Second
)

// cutDetector compares the ends of connections that came without a close frame.
type cutDetector struct {
	mu      sync.Mutex
	silence time.Duration // of the first of those that agree
	n       int
	last    time.Duration // when the last one came
	said    bool
}

// note takes such an end, and reports true once: when it is sure.
func (x *cutDetector) note(silence, now time.Duration) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.said || silence < cutAtLeast || x.n > 0 && now-x.last < cutSpread {
		return false // a network that fails ends many at once
	}
	if (silence - x.silence).Abs() > cutSpread {
		x.silence, x.n = silence, 0
	}
	x.n++
	x.last = now
	x.said = x.n == cutsToWarn
	return x.said
}

// noteCut looks at a connection that its peer, or something on the way, ends without a close.
func (s *Server) noteCut(c *conn) {
	now := s.now()
	silence := now - time.Duration(c.lastRead.Load())
	if silence >= s.o.PingEvery || !s.cutDetector.note(silence, now) {
		return
	}
	s.o.Logger.Warn("connections end without a close, all after the same silence: something on the way, such as a proxy or a load balancer, cuts them. "+
		"Have it wait for longer than ping-interval, or set that lower", "silence", silence.Round(time.Second), "ping_interval", s.o.PingEvery)
}
