// Package waiting paces a computer that waits unattended. On AWS each request is paid for, and counts towards the
// spending brake, which closes the relay for the rest of the day. So a wait is quick while somebody may be watching, and
// then slows down to a tenth of the brake's default allowance. A simulation in functions/internal/costrun checks that.
package waiting

import (
	"math/rand/v2"
	"time"
)

// attendedFor is how long somebody is assumed to watch a wait.
const attendedFor = 5 * time.Minute

const longestRefusedPause = 3 * time.Minute

// AfterRefusal returns the shortest pause before the next attempt to connect, for a computer that the relay's operator
// has kept out for so long. The pause adds at most a twentieth to the computer's absence.
func AfterRefusal(refusedFor time.Duration) time.Duration {
	if refusedFor < attendedFor {
		return 0
	}
	return min(refusedFor/20, longestRefusedPause)
}

// The relay allows one connection for each identity, so two copies of a state that both ask displace each other in turns.
const (
	// firstTurn is long enough for the other copy to finish a notification.
	firstTurn        = 2 * time.Second
	longestQuickTurn = time.Minute
	// quickTurns for each of two copies take more than ten minutes.
	quickTurns = 15
	slowTurn   = 3 * time.Minute
	// scheduleSlack is how much the time varies that a scheduled job takes to connect.
	scheduleSlack = 4 * time.Second

	// LongestTurn bounds the result of [AfterDisplacement].
	LongestTurn = slowTurn * 3 / 2
)

// Turns records the displacements of one call.
type Turns struct {
	Count int
	last  time.Time
	// onSchedule counts the latest displacements in a row that came whole minutes after the one before.
	onSchedule int
}

// Add records a displacement that has just happened.
func (t *Turns) Add() {
	gap := time.Since(t.last)
	if t.Count > 0 && (gap-gap.Round(time.Minute)).Abs() <= scheduleSlack {
		t.onSchedule++
	} else {
		t.onSchedule = 0
	}
	t.last = time.Now()
	t.Count++
}

// AfterDisplacement returns the pause before a displaced request is made again, given its earlier turns.
//
// A cron job or a health check displaces the request too, but needs the connection only for a moment, so a slow turn
// would keep the question away for nobody. Only the timing tells them from a copy that asks, which returns at random.
func AfterDisplacement(turns Turns) time.Duration {
	isScheduled := turns.onSchedule >= 2
	if turns.Count >= quickTurns && !isScheduled {
		return WithJitter(slowTurn)
	}
	return WithJitter(min(firstTurn<<min(turns.Count, quickTurns), longestQuickTurn))
}

// WithJitter varies a pause by up to a half, so that the copies of a state do not come back together.
func WithJitter(pause time.Duration) time.Duration {
	return pause/2 + rand.N(pause+1) //nolint:gosec // it need not be secret
}
