package run

import (
	"context"
	"errors"
	"os"
	"syscall"
	"time"
)

// terminationGrace is how long run may still report after SIGTERM. A service manager sends that signal to every
// process of a unit, often just after the job has died, which is when the report matters most.
const terminationGrace = 5 * time.Second

var (
	errInterrupted = errors.New("interrupted")
	errTerminated  = errors.New("timed out after SIGTERM")
)

// reportContext returns the context for what run does after the job's end. SIGINT cancels it at once, and SIGTERM
// after terminationGrace. A SIGINT that has already arrived was meant for the job, and is ignored.
func reportContext(parent context.Context, signals <-chan os.Signal) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(context.WithoutCancel(parent))
	var graceEnded <-chan time.Time
	for len(signals) > 0 {
		if <-signals == syscall.SIGTERM {
			graceEnded = time.After(terminationGrace)
		}
	}
	go func() {
		for {
			select {
			case s := <-signals:
				if s == os.Interrupt {
					cancel(errInterrupted)
				}
				if s == syscall.SIGTERM && graceEnded == nil {
					graceEnded = time.After(terminationGrace)
				}
			case <-graceEnded:
				cancel(errTerminated)
			case <-ctx.Done():
				return
			}
		}
	}()
	return ctx, func() { cancel(nil) }
}
