package skald

import (
	"errors"
	"time"

	"blindpost/shared/base/backoff"
)

// Backoff is how long to wait between attempts to connect: Min, then twice as
// long each time up to Max, plus a random part of up to Jitter times that.
type Backoff struct {
	Min, Max time.Duration
	// Jitter is a fraction, for instance 0.25.
	Jitter float64
}

// DefaultBackoff follows the protocol: 1, 2, 4 … 60 s, plus up to 25% of jitter.
var DefaultBackoff = protocolBackoff

var protocolBackoff = Backoff{Min: time.Second, Max: time.Minute, Jitter: 0.25}

// Delay returns the wait after the given number of failures in a row (at least 1). r is a
// random number in [0, 1).
func (b Backoff) Delay(failures int, r float64) time.Duration {
	d := backoff.After(failures, b.Min, b.Max)
	return d + time.Duration(r*b.Jitter*float64(d))
}

func (b Backoff) check() error {
	switch {
	case b.Min <= 0:
		return errors.New("backoff: Min must be positive")
	case b.Max < b.Min:
		return errors.New("backoff: Max must be at least Min")
	case b.Max > 24*time.Hour:
		// This limit keeps the doubling from overflowing.
		return errors.New("backoff: Max must be at most a day")
	case b.Jitter < 0 || b.Jitter > 1:
		return errors.New("backoff: Jitter must be between 0 and 1")
	}
	return nil
}
