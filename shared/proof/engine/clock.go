package engine

import "time"

// Now is the relay's clock.
func (e *Engine) Now() time.Time { return time.Now().Add(time.Duration(e.skew.Load())).UTC() }

// Latest is the highest that the relay's clock has ever been.
func (e *Engine) Latest() time.Time {
	if now := e.Now(); now.After(e.latest) {
		return now
	}
	return e.latest
}

// SetBack says that the relay's clock has been set back at some time.
func (e *Engine) SetBack() bool { return e.setBack }

// OwnPostsLookLater says that a front counts what is posted as activity, and that the relay's
// clock has been set ahead at some time: between a note of a handler and what it posts afterwards
// may lie any time.
func (e *Engine) OwnPostsLookLater() bool { return e.Plan.Counts && e.setAhead }

// Leapt says that the relay's clock has been set ahead by as much as that, at once or in all.
func (e *Engine) Leapt(by time.Duration) bool { return e.leapt >= by }

// SetSince says that the relay's clock was set at a step or later.
func (e *Engine) SetSince(step int) bool { return e.setAt > 0 && e.setAt >= step }

// SetClock is an operator, or a time server, that sets the relay's clock. Timers, fronts
// and peers go on as before, and jobs wait for as long as they were to wait: a queue runs
// them at once only when the clock is set forward over their time.
func (e *Engine) SetClock(by time.Duration) {
	before := e.Now()
	e.arrive()
	e.latest = e.Latest()
	e.setBack, e.setAhead, e.setAt = e.setBack || by < 0, e.setAhead || by > 0, e.Step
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

// drawJump is by how much the clock is set: by a round amount, or
// by anything.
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

// wait lets time pass. Every other goroutine of the bubble is blocked, so it takes
// none.
func (e *Engine) wait(d time.Duration) {
	e.arrive()
	e.mu.Unlock()
	time.Sleep(d)
	e.mu.Lock()
	e.pause()
	e.closeOld()
}

// Record is the record of a connection in the functions, by the relay's clock.
type Record struct {
	expires time.Time
	expired bool
}

// NewRecord is that of a connection which is dialed now.
func NewRecord(e *Engine) Record { return Record{expires: e.Now().Add(RecordTTL)} }

// ClockSet is called when the relay's clock was set. The record may not be written yet.
func (r *Record) ClockSet(before, now time.Time) {
	r.expired = r.expired || !before.Before(r.expires) || !now.Before(r.expires)
	if end := now.Add(RecordTTL); end.Before(r.expires) {
		r.expires = end
	}
}

// Forgotten reports whether the functions may forget the connection within a time, or have.
func (r *Record) Forgotten(e *Engine, within time.Duration) bool {
	return e.Plan.Mode == Functions && (r.expired || !e.Now().Add(within).Before(r.expires))
}
