package skald

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

// Connect waits for a connection, at most ConnectTimeout. It cuts short a wait between two attempts. Its
// error has the cause of the last failure.
func (in *Inbox) Connect(ctx context.Context) error {
	ctx, done := in.untilOutage(ctx)
	defer done()
	in.agent.retryIfDown()
	if in.agent.WaitConnected(ctx) == nil {
		return nil
	}
	if cause := context.Cause(ctx); !errors.Is(cause, context.DeadlineExceeded) {
		return cause
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.notConnectedLocked()
}

// untilOutage returns a context that also ends with Run, and after ConnectTimeout without a connection.
func (in *Inbox) untilOutage(ctx context.Context) (_ context.Context, done func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() {
		tick := time.NewTicker(time.Second)
		defer tick.Stop()
		for began := time.Now(); ctx.Err() == nil; {
			select {
			case <-ctx.Done():
			case <-in.stopped.Done():
				cancel(context.Cause(in.stopped))
			case <-tick.C:
				in.mu.Lock()
				if err := in.outageLocked(began); err != nil {
					cancel(err)
				}
				in.mu.Unlock()
			}
		}
	})
	return ctx, func() {
		cancel(nil)
		watcher.Wait()
	}
}

// outageLocked returns an error if a call that began then has waited long enough for a connection.
func (in *Inbox) outageLocked(began time.Time) error {
	if in.downSince.IsZero() || min(time.Since(began), time.Since(in.downSince)) < in.cfg.ConnectTimeout {
		return nil
	}
	return in.notConnectedLocked()
}

func (in *Inbox) notConnectedLocked() error {
	if in.downCause == nil {
		return ErrNotConnected
	}
	return fmt.Errorf("%w: %w", ErrNotConnected, in.downCause)
}
