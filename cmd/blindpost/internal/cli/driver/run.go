// Package driver drives a Skald agent or client from a script: it runs the peer in the background and queues its events, so
// that the script can wait for them.
package driver

import (
	"context"
	"errors"
	"fmt"

	"blindpost/shared/client/skald"
)

// Run is an agent or phone that runs in the background.
type Run struct {
	cancel context.CancelFunc
	Done   chan struct{}
	Err    error // of run, once Done is closed
}

// Start calls run in a goroutine, with a context that Stop cancels.
func Start(run func(context.Context) error) *Run {
	ctx, cancel := context.WithCancel(context.Background())
	r := &Run{cancel: cancel, Done: make(chan struct{})}
	go func() {
		defer close(r.Done)
		r.Err = run(ctx)
	}()
	return r
}

// Stop cancels the run, and waits until it has closed its connection.
func (r *Run) Stop() {
	if r == nil {
		return
	}
	r.cancel()
	<-r.Done
}

// RefusedWith returns nil if err is a relay error with the given code, and otherwise an error that says what happened.
func RefusedWith(err error, code string) error {
	switch {
	case err == nil:
		return errors.New("it was not refused")
	case !skald.IsCode(err, code):
		return fmt.Errorf("it was refused for another reason: %w", err)
	}
	return nil
}
