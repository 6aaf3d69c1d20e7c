package core

import (
	"context"
	"sync"

	"blindpost/internal/util/panics"
)

// Pool runs the parts of a sweep concurrently, a bounded number at a time.
type Pool struct {
	env     *Env
	slots   chan struct{}
	running sync.WaitGroup
}

// NewPool makes a Pool that runs at most size parts at once. One of size 1 runs each part in the caller's
// goroutine.
func NewPool(env *Env, size int) *Pool {
	return &Pool{env: env, slots: make(chan struct{}, size)}
}

// Go starts work as soon as there is room, and gives its result to done, which must be safe for concurrent use.
func (p *Pool) Go(ctx context.Context, work func() error, done func(error)) {
	if cap(p.slots) == 1 {
		done(work())
		return
	}
	p.slots <- struct{}{}
	p.running.Go(func() {
		var err error
		defer func() {
			done(err)
			<-p.slots
		}()
		// The caller cannot recover a panic of this goroutine.
		defer panics.Recover(&err, func(v any) { panics.Log(ctx, p.env.Log, "sweep panicked", v) })
		err = work()
	})
}

// Wait returns when all that was started is done.
func (p *Pool) Wait() { p.running.Wait() }
