package skald

import (
	"context"
	"time"
)

// This file tells a handler that waits for a connection that Run has given up, so that the two do not wait for each other.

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
