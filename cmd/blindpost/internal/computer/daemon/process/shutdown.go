package process

import (
	"context"
	"time"

	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/shared/base/backoff"
)

// This file ends the background process after a signal. A service manager signals all processes of a unit at once, so
// the report of a job often comes just after the signal. The process therefore keeps taking notifications while it
// flushes the outbox: no successor could take them, because the state is still locked.

const (
	// flushTime bounds how long the process keeps sending after a signal, or for a caller that ends.
	flushTime = 5 * time.Second
	// closeTime bounds the closing handshake after that. A dead connection would otherwise keep the state locked for
	// all the time that a signalled caller has.
	closeTime = time.Second
)

// lifetimeOf returns the context that ends when the process stops serving an operation.
func (s *server) lifetimeOf(op ipc.Operation) context.Context {
	if op.WaitsForPerson() {
		return s.interactive
	}
	return s.ctx
}

// shutDownAfter waits for a signal. It then withdraws the open requests, flushes the outbox and stops the process.
func (s *server) shutDownAfter(signalled <-chan struct{}) {
	select {
	case <-signalled:
	case <-s.ctx.Done():
		return
	}
	s.stopInteractive(errSignalled)
	ctx, cancel := context.WithTimeout(s.ctx, flushTime)
	defer cancel()
	if sess, err := s.currentSession(); err == nil {
		sess.inbox.Flush(ctx)
	}
	for ctx.Err() == nil {
		s.stopIfFlushed()
		_ = backoff.Sleep(ctx, 10*time.Millisecond) // the loop checks the context
	}
	s.stop(errSignalled)
	time.AfterFunc(closeTime, s.link.abort)
}

// stopIfFlushed stops the process unless a call is open or anything waits for the relay. It decides under the lock, so
// that no notification is queued between the check and the stop.
func (s *server) stopIfFlushed() {
	if s.checkIns.pending() {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	isEmpty := s.session == nil || s.session.inbox.Outbox().Waiting == 0
	if s.calls == 0 && isEmpty {
		s.stop(errSignalled)
	}
}
