// Package backoff computes exponential delays between attempts, and sleeps for them.
package backoff

import (
	"context"
	"time"
)

// After returns the delay after the given number of consecutive failures, counting from 1. It
// starts at first and doubles with each failure, up to limit.
func After(failures int, first, limit time.Duration) time.Duration {
	d := first
	for ; failures > 1 && d < limit; failures-- {
		d *= 2
	}
	return min(d, limit)
}

// Sleep waits for d. If ctx is done first, it returns ctx.Err().
func Sleep(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
