package gateway

import (
	"context"
	"errors"
	"time"

	"blindpost/shared/base/backoff"
)

// ErrNotOpen says that a connection is not open yet. A front calls such a connection gone, so its
// caller decides this by the age of the connection.
var ErrNotOpen = errors.New("connection is not open yet")

// openTime is how long a front may take from an upgrade to a connection that can be posted to: API
// Gateway waits 29 s for Connect.
const openTime = 30 * time.Second

// MayOpen reports whether a connection whose Connect began at a time may still open. One that has
// begun later than now has begun before the clock was set back.
func MayOpen(began, now time.Time) bool { return now.Sub(began).Abs() < openTime }

const (
	openTries = 7
	openPause = 10 * time.Millisecond
)

// UntilOpen calls try again while it ends with ErrNotOpen, for 630 ms in all. A Connect usually
// returns within milliseconds. A longer wait is for a later job, so that it holds no function.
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
