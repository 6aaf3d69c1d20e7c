package server

import "time"

// idleFrames counts a peer's frames that carry no data, in windows of a minute. The handler never
// sees them, so its own rate limits do not apply.
type idleFrames struct {
	since time.Duration
	n     int
}

// idleFrame counts one such frame, and returns an error if there are too many.
func (c *conn) idleFrame() error {
	f := &c.in.idle
	now := c.in.last
	if now-f.since >= time.Minute {
		*f = idleFrames{since: now}
	}
	f.n++
	if limit := c.srv.o.IdleFrames; limit < 0 || f.n <= limit {
		return nil
	}
	c.srv.o.Observer.Limited(LimitPings)
	return errIdleFrames
}
