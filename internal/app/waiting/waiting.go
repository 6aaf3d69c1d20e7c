// Package waiting paces a computer that waits unattended. On AWS each request is paid for, and counts towards the
// spending brake, which closes the relay for the rest of the day. So a wait is quick while somebody may be watching, and
// then slows down to a tenth of the brake's default allowance, except for the turns of [AfterDisplacement]. A simulation in
// internal/test/costrun checks that.
package waiting

import (
	"math/rand/v2"
	"time"

	"blindpost/shared/base/backoff"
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
	firstTurn   = 2 * time.Second
	longestTurn = time.Minute
)

// AfterDisplacement returns the pause before a displaced request is made again, given the number of its earlier turns.
//
// Longer turns would cost less. But a cron job or a health check displaces the request too, and needs the connection only
// for a moment, so the question would be away for nobody. No rule on timing tells such a job from a copy that asks.
func AfterDisplacement(turns int) time.Duration {
	return WithJitter(backoff.After(turns+1, firstTurn, longestTurn))
}

// WithJitter varies a pause by up to a half, so that the copies of a state do not come back together.
func WithJitter(pause time.Duration) time.Duration {
	return pause/2 + rand.N(pause+1) //nolint:gosec // it need not be secret
}
