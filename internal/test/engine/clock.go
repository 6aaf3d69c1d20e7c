package engine

import "time"

// This file simulates the relay's wall clock. It is the fake time of testing/synctest plus an offset, which a
// schedule (one simulated run) may change. A "front" is the WebSocket gateway.

// Now returns the time on the relay's clock, which a schedule may set forward or back.
func (e *Engine) Now() time.Time { return time.Now().Add(time.Duration(e.skew.Load())).UTC() }

// Latest returns the latest time that the relay's clock has ever shown.
func (e *Engine) Latest() time.Time {
	if now := e.Now(); now.After(e.latest) {
		return now
	}
	return e.latest
}

// SetBack reports whether the relay's clock has ever been set back.
func (e *Engine) SetBack() bool { return e.setBack }

// OwnPostsLookLater reports whether the relay may mistake its own post for later activity of the
// peer. That needs a front that counts posts as activity, and a clock that has been set forward:
// then any amount of time may lie between a handler's timestamp and its next post.
func (e *Engine) OwnPostsLookLater() bool { return e.Plan.Counts && e.setAhead }

// Leapt reports whether the forward jumps of the relay's clock add up to at least by.
func (e *Engine) Leapt(by time.Duration) bool { return e.leapt >= by }

// SetSince reports whether the relay's clock was set at the given step or later.
func (e *Engine) SetSince(step int) bool { return e.setAt > 0 && e.setAt >= step }

// SetClock moves the relay's clock, as an operator or a time server would. Timers, fronts and peers
// are not affected. Jobs keep their remaining delay when the clock goes back, and run at once when
// it jumps past their due time.
func (e *Engine) SetClock(by time.Duration) {
	before := e.Now()
	e.deliverPosted()
	e.latest = e.Latest()
	e.setBack = e.setBack || by < 0
	e.setAhead = e.setAhead || by > 0
	e.setAt = e.Step
	e.leapt += max(0, by)
	e.skew.Add(int64(by))
	late := e.mutation != nil && e.mutation.LateQueue
	for _, j := range e.jobs {
		if by < 0 && !late && !j.at.IsZero() {
			j.at = j.at.Add(by)
		}
	}
	e.world.ClockSet(before)
	e.tracef("the clock is set by %v", by)
}

// drawJump draws the size of a clock jump, which is either a round or an arbitrary amount.
func (e *Engine) drawJump() time.Duration {
	switch n := e.Rand.IntN(8); {
	case n == 0:
		return -time.Second
	case n == 1:
		return -time.Minute
	case n == 2:
		return -time.Hour
	case n == 3 && e.Plan.Long:
		return 30 * 24 * time.Hour
	}
	by := time.Duration(e.Rand.IntN(7200)-3600) * time.Second
	if e.Plan.Long && e.Chance(300) {
		by *= 100
	}
	return by
}

// wait advances the fake time. That takes no real time, because all other goroutines are blocked.
func (e *Engine) wait(d time.Duration) {
	e.deliverPosted()
	e.mu.Unlock()
	time.Sleep(d)
	e.mu.Lock()
	e.pause()
	e.closeAtMaxAge()
}

// Record models when the functions' record of a connection expires, on the relay's clock.
type Record struct {
	expires time.Time
	expired bool
}

// NewRecord returns the Record of a connection that is dialed now.
func NewRecord(e *Engine) Record { return Record{expires: e.Now().Add(RecordTTL)} }

// ClockSet is called when the relay's clock has jumped from before to now. The relay may write the record only
// after the jump, so the earlier of the two possible expiry times is kept.
func (r *Record) ClockSet(before, now time.Time) {
	r.expired = r.expired || !before.Before(r.expires) || !now.Before(r.expires)
	if end := now.Add(RecordTTL); end.Before(r.expires) {
		r.expires = end
	}
}

// Forgotten reports whether the record may have expired, or may expire within the given time.
func (r *Record) Forgotten(e *Engine, within time.Duration) bool {
	return e.Plan.Mode == Functions && (r.expired || !e.Now().Add(within).Before(r.expires))
}
