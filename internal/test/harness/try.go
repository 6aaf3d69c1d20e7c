package harness

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"testing"
)

// Try runs use with a substitute testing.TB, so that a program other than a test can use [Process] and [Phone]. It runs
// the registered cleanups, and returns the reported failures.
func Try(ctx context.Context, use func(testing.TB)) error {
	t := &attempt{ctx: ctx}
	var running sync.WaitGroup
	running.Go(func() { use(t) })
	running.Wait()
	for _, cleanUp := range slices.Backward(t.cleanups) {
		cleanUp()
	}
	return t.failures
}

// attempt has those methods of a test that this package calls.
type attempt struct {
	testing.TB
	ctx context.Context

	mu       sync.Mutex
	cleanups []func()
	failures error
}

func (a *attempt) Helper()                  {}
func (a *attempt) Context() context.Context { return a.ctx }

func (a *attempt) Cleanup(f func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.cleanups = append(a.cleanups, f)
}

func (a *attempt) Errorf(format string, args ...any) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.failures = errors.Join(a.failures, fmt.Errorf(format, args...))
}

func (a *attempt) Fatalf(format string, args ...any) {
	a.Errorf(format, args...)
	runtime.Goexit()
}
