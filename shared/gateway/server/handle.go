package server

import (
	"context"
	"errors"
	"log/slog"

	"blindpost/internal/util/panics"
	"blindpost/shared/gateway"
)

// These methods call the handler, and turn its panics into errors.

func (s *Server) connect(ctx context.Context, e gateway.ConnectEvent) (res gateway.ConnectResult, err error) {
	if s.handler == nil {
		return res, errors.New("no handler is set")
	}
	defer panics.Recover(&err, func(v any) { s.logPanic("connect", e.Conn, v) })
	return s.handler.Connect(ctx, e)
}

func (s *Server) frame(e gateway.FrameEvent) (res gateway.FrameResult, err error) {
	defer panics.Recover(&err, func(v any) { s.logPanic("frame", e.Conn, v) })
	return s.handler.Frame(s.ctx, e)
}

func (s *Server) confirmed(e gateway.ConfirmedEvent) (err error) {
	defer panics.Recover(&err, func(v any) { s.logPanic("confirmed", e.Conn, v) })
	return s.handler.Confirmed(s.ctx, e)
}

func (s *Server) disconnect(e gateway.DisconnectEvent) (err error) {
	defer panics.Recover(&err, func(v any) { s.logPanic("disconnect", e.Conn, v) })
	return s.handler.Disconnect(s.ctx, e)
}

// failed counts and logs an event whose handler failed. A peer that gives up while it connects
// is no fault of ours.
func (s *Server) failed(event string, c *conn, err error) {
	level := slog.LevelError
	if errors.Is(err, context.Canceled) && s.ctx.Err() == nil {
		level = slog.LevelDebug
	}
	s.o.Observer.Failed(event)
	s.o.Logger.Log(s.ctx, level, "failed to handle an event", "kind", event, "conn", string(c.id), "error", err)
}

func (s *Server) logPanic(event string, id gateway.Conn, v any) {
	s.o.Observer.Panicked()
	panics.Log(s.ctx, s.o.Logger, "handler panicked", v, "kind", event, "conn", string(id))
}
