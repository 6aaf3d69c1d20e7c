package waiting

import (
	"context"
	"time"
)

const (
	// checkEvery is the longest pause between two checks of the relay.
	checkEvery = 20 * time.Second
	// maxReportAge is how long the relay's answer to one check also serves those of others.
	maxReportAge = 30 * time.Second
)

// Check waits for a report of the relay, and returns its age. The report is new, or younger than maxAge.
type Check func(maxAge time.Duration) (age time.Duration, _ error)

// AwaitOutage returns the error of the first check that has waited for the relay in vain for all of patience, or that of
// ctx. Pings cannot replace the checks, because API Gateway answers them while the relay's functions are down.
func AwaitOutage(ctx context.Context, patience time.Duration, check Check) error {
	sharesFrom := time.Now().Add(attendedFor)
	var age time.Duration
	for {
		// Check again as soon as a shared report is too old, so that sharing hardly delays the notice of an outage.
		select {
		case <-time.After(min(checkEvery, maxReportAge-age)):
		case <-ctx.Done():
			return ctx.Err()
		}
		began := time.Now()
		var maxAge time.Duration
		if began.After(sharesFrom) {
			maxAge = maxReportAge
		}
		var err error
		age, err = check(maxAge)
		if err != nil && time.Since(began) >= patience {
			return err
		}
	}
}
