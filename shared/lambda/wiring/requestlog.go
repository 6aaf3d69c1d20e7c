package wiring

import (
	"context"
	"log/slog"
	"sync/atomic"

	"github.com/aws/aws-lambda-go/lambdacontext"
)

// This file adds Lambda's request id to each log line, so that the lines of one invocation can be found together.

// Log is the log of this process, which adds the request id to each line.
func (a *App) Log() *slog.Logger { return a.backend.Log }

// invocation holds the request id of a process's current invocation. Lambda gives a process one at a time, so the id
// also applies to lines that are logged without the invocation's context.
type invocation struct{ id atomic.Value }

// begin notes the request id of the invocation that ctx belongs to.
func (i *invocation) begin(ctx context.Context) {
	if c, ok := lambdacontext.FromContext(ctx); ok {
		i.id.Store(c.AwsRequestID)
	}
}

// requestHandler adds the request id to each log line, under the name that Lambda uses in its own lines.
type requestHandler struct {
	slog.Handler
	current *invocation
}

func (h requestHandler) Handle(ctx context.Context, r slog.Record) error {
	if id, ok := h.current.id.Load().(string); ok {
		r = r.Clone()
		r.AddAttrs(slog.String("requestId", id))
	}
	return h.Handler.Handle(ctx, r)
}

func (h requestHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return requestHandler{h.Handler.WithAttrs(attrs), h.current}
}

func (h requestHandler) WithGroup(name string) slog.Handler {
	return requestHandler{h.Handler.WithGroup(name), h.current}
}
