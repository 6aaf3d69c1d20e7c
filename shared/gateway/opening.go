package gateway

import (
	"context"
	"errors"
	"time"

	"blindpost/shared/base/backoff"
)

// ErrNotOpen says that a connection is not open yet. A front reports such a connection as gone, so
// the caller uses the connection's age to tell the two cases apart.
var ErrNotOpen = errors.New("connection is not open yet")

// openTime is how long a front may take from an upgrade to a connection that can be posted to: API
// Gateway waits 29 s for Connect.
const openTime = 30 * time.Second

// MayOpen reports whether a connection whose Connect started at began may still open. began is
// later than now if the clock was set back in between.
func MayOpen(began, now time.Time) bool { return now.Sub(began).Abs() < openTime }

const (
	openTries = 7
	openPause = 10 * time.Millisecond
)

// UntilOpen retries try while it returns ErrNotOpen, for 630 ms in total. A Connect usually returns
// within milliseconds. A longer wait is left to a later job, so that it does not occupy a Lambda
// invocation.
func UntilOpen(ctx context.Context, try func() error) error {
	for n := 1; ; n++ {
		if err := try(); n == openTries || !errors.Is(err, ErrNotOpen) {
			return err
		}
		if err := backoff.Sleep(ctx, backoff.After(n, openPause, time.Second)); err != nil {
			return err
		}
	}
}
