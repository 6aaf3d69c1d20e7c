package history

import (
	"slices"
	"time"
)

// faultPeriod records when a relay fault actually began and ended. On a busy machine that is later than planned.
type faultPeriod struct {
	Step
	from, to moment
}

// beginFault records the start of a relay fault. The returned function injects it, and must run without the lock.
func (h *History) beginFault(s Step) func() {
	f := &faultPeriod{s, h.now(), never}
	h.faultPeriods = append(h.faultPeriods, f)
	return func() {
		h.relay.Suffer(s)
		h.do(func() { f.to = h.now() })
	}
}

// hadFault reports whether a fault of one of the kinds was active at any time between from and to.
func (h *History) hadFault(from, to moment, kinds ...string) bool {
	return slices.ContainsFunc(h.faultPeriods, func(f *faultPeriod) bool {
		end := f.to
		if f.Do == FailedPosts {
			end += PostsFailFor
		}
		return slices.Contains(kinds, f.Do) && f.from <= to && end >= from
	})
}

// jump is a change of the clock that happened between the moments first and last.
type jump struct {
	first, last moment
	by          time.Duration
}

// jumps returns the clock changes that may have happened between from and to.
func (h *History) jumps(from, to moment) (all []jump) {
	for _, f := range h.faultPeriods {
		if f.Do == Clock {
			// A Clock fault makes two jumps: one at its start, and the reverse at its end. The margin of 1 ms is needed
			// because simultaneous events get distinct timestamps, which run slightly ahead of the clock.
			all = append(all, jump{f.from - time.Millisecond, f.to - f.For + time.Millisecond, f.Shift()},
				jump{f.from + f.For - time.Millisecond, f.to + time.Millisecond, -f.Shift()})
		}
	}
	return slices.DeleteFunc(all, func(j jump) bool { return j.last < from || j.first > to })
}

// shifted is how far the clock may have been set between two moments, in each direction.
func (h *History) shifted(from, to moment) (ahead, back time.Duration) {
	for _, j := range h.jumps(from, to) {
		ahead = ahead + max(j.by, 0)
		back = back + max(-j.by, 0)
	}
	return ahead, back
}
