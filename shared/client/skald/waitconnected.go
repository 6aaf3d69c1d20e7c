package skald

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"
)

// This file has the wait for a connection. It tells a waiting handler that Run has given up, so that the two do not wait
// for each other.

// WaitConnected waits until Run is connected. If ctx ends first, the error wraps [ErrNotConnected], the cause of ctx,
// and the reason why the last attempt or connection has failed, if one has. A timeout or cancellation of that attempt
// is only in the text, so that [errors.Is] still tells how ctx has ended.
//
// If Run gives up, the wait goes on until the next Run connects. But Run does not return before OnEvent has, so two kinds
// of wait fail instead, with an error that wraps [ErrNotConnected] and Run's error:
//   - A wait whose ctx derives from the one that OnEvent gets fails at once, unless it begins after Run has returned.
//   - Any other wait that begins during a call of OnEvent, in whichever goroutine, fails once that same call has gone on
//     for ten seconds since Run gave up. If the call itself began later, the ten seconds count from then.
func (m *member) WaitConnected(ctx context.Context) error {
	m.mu.Lock()
	end := cmp.Or(m.call, new(runEnd))
	if ctx.Value(handlerKey{m}) != nil {
		end = m.end
	}
	m.mu.Unlock()
	var fatal error
	err := m.mu.await(ctx, func() bool {
		fatal = end.err
		return m.link != nil || fatal != nil
	})
	switch {
	case fatal != nil && ctx.Err() != nil:
		return fmt.Errorf("%w: %w; last failure: %w", ErrNotConnected, context.Cause(ctx), fatal)
	case fatal != nil:
		return fmt.Errorf("%w: %w", ErrNotConnected, fatal)
	case err == nil:
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.lastErr == nil {
		return fmt.Errorf("%w: %w", ErrNotConnected, err)
	}
	last := m.lastErr
	if errors.Is(last, context.DeadlineExceeded) || errors.Is(last, context.Canceled) {
		last = errors.New(last.Error())
	}
	return fmt.Errorf("%w: %w; last failure: %w", ErrNotConnected, err, last)
}

// runEnd gets the error with which Run gives up, once the waiters that share it must fail. A waiter keeps its pointer, so
// it sees that error even if it wakes only after Run has returned.
type runEnd struct{ err error }

// handlerKey marks the context that this member passes to OnEvent.
type handlerKey struct{ m *member }

// handlerPatience is how long a call of OnEvent may last after Run has given up, before it counts as deadlocked.
const handlerPatience = 10 * time.Second

func (m *member) callHandler(ctx context.Context, e Event) {
	m.setCall(new(runEnd))
	defer m.setCall(nil)
	m.cfg.OnEvent(ctx, e)
}

func (m *member) setCall(call *runEnd) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.call = call
	m.watchCallLocked()
}

// watchCallLocked breaks a deadlock: Run has given up and waits for OnEvent, which waits for a connection with a context
// such as context.Background(). That wait looks like one of another goroutine, which must go on until the next Run. So
// it fails only if the call does not return.
func (m *member) watchCallLocked() {
	call := m.call
	if call == nil || m.end.err == nil {
		return
	}
	time.AfterFunc(handlerPatience, func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		if m.call == call {
			call.err = m.end.err
			m.mu.notify()
		}
	})
}

// giveUp fails the handler's calls of WaitConnected with err until Run returns.
func (m *member) giveUp(err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.end.err = err
	m.mu.notify()
	m.watchCallLocked()
}
