package backend

import (
	"context"
	"errors"
	"time"

	"blindpost/shared/client/skald"
)

// connectionError does not wait. It is nil while there is a connection, and otherwise wraps the last failure.
func (s *server) connectionError() error {
	now, cancel := context.WithCancel(context.Background())
	cancel()
	return s.agent.WaitConnected(now)
}

type joinedError interface {
	error
	Unwrap() []error
}

// notConnected is the failure of a call that needs a connection.
func (s *server) notConnected() *failure {
	f := newFailure(reasonOf(skald.ErrNotConnected), "there is no connection to the relay")
	// The error as a whole would be explained by its first part, which says nothing new.
	if joined, ok := errors.AsType[joinedError](s.connectionError()); ok {
		parts := joined.Unwrap()
		if last := parts[len(parts)-1]; !errors.Is(last, context.Canceled) {
			f.Message += ": " + s.explain(last)
		}
	}
	return f
}

// awaitConnection cuts short the pause after a failed attempt, because the operator may just have admitted this computer.
func (s *server) awaitConnection(ctx context.Context, deadline time.Time) error {
	s.agent.RetryIfDown()
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	switch {
	case s.agent.WaitConnected(ctx) == nil:
		return nil
	case s.calls.Err() != nil:
		return context.Cause(s.calls)
	}
	return s.notConnected()
}

// onDisconnected reports each cause of an outage once, and not for each attempt.
func (s *server) onDisconnected(e skald.Disconnected) {
	s.unreported.dropAll()
	if e.Final {
		return // the child ends, and prints the cause
	}
	text := s.explain(e.Err)
	if text != s.outage {
		s.events.add(disconnectedEvent{Type: "disconnected", Text: text})
	}
	s.outage = text
}
