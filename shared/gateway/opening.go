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
