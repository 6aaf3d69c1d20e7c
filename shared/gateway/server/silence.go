package server

import (
	"sync"
	"time"
)

// A proxy or load balancer whose idle timeout is shorter than the ping interval cuts silent
// connections, and clients then reconnect over and over. The symptom is connections that end
// without a close frame, all after the same time of silence.

const (
	cutsToWarn = 8               // matching disconnects before the warning; too many to be chance
	cutSpread  = time.Second     // how much matching silences may differ, and the least time between two that count
	cutAtLeast = 3 * time.Second // shorter silences are ignored
)

// cutDetector looks for that symptom.
type cutDetector struct {
	mu      sync.Mutex
	silence time.Duration // before the first of the matching disconnects
	n       int
	last    time.Duration // when the last one came
	warned  bool
}

// note records a disconnect without a close frame. It returns true once, when cutsToWarn of them
// have matched.
func (x *cutDetector) note(silence, now time.Duration) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.warned || silence < cutAtLeast || (x.n > 0 && now-x.last < cutSpread) {
		return false // a network that fails ends many at once
	}
	if (silence - x.silence).Abs() > cutSpread {
		x.silence = silence
		x.n = 0
	}
	x.n++
	x.last = now
	x.warned = x.n == cutsToWarn
	return x.warned
}

// noteCut is called for a connection that has ended without a close frame. It warns if a proxy
// seems to be the cause.
func (s *Server) noteCut(c *conn) {
	now := s.now()
	silence := now - time.Duration(c.lastRead.Load())
	if silence >= s.o.PingEvery || !s.cutDetector.note(silence, now) {
		return
	}
	s.o.Logger.Warn("connections end without a close frame, all after the same silence: a proxy or load balancer is probably cutting them. "+
		"Raise its idle timeout above ping-interval, or lower ping-interval", "silence", silence.Round(time.Second), "ping_interval", s.o.PingEvery)
}
