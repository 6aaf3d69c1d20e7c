// Package clock protects stored times against clock changes. The system clock can be set by any
// amount in either direction, so a stored time can end up further in the future than should be
// possible.
package clock

import "time"

// Bounded returns stored, unless that is more than ahead after now. Such a time was written by a
// clock that was wrong, so Bounded returns now instead.
func Bounded(stored, now time.Time, ahead time.Duration) time.Time {
	if stored.Sub(now) > ahead {
		return now
	}
	return stored
}
