// Package panics turns panics of handlers into errors, and logs them without their values.
package panics

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"runtime/debug"
)

// Err is the error of a handler that has panicked.
var Err = errors.New("handler panicked")

// Recover must be deferred. On a panic it passes the value to report, and sets *err to Err.
func Recover(err *error, report func(value any)) {
	if v := recover(); v != nil {
		report(v)
		*err = Err
	}
}

// Log logs a panic that has just been recovered, with its stack. The value may hold bytes
// of a peer, so only its type is logged, or its text if it is an error of the Go runtime.
func Log(ctx context.Context, log *slog.Logger, message string, value any, args ...any) {
	what := fmt.Sprintf("%T", value)
	if r, ok := value.(runtime.Error); ok {
		what = r.Error()
	}
	log.ErrorContext(ctx, message, append(args, "panic", what, "stack", string(debug.Stack()))...)
}
