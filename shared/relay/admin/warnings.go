package admin

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
)

// keptWarnings is how many warnings are remembered.
const keptWarnings = 50

// Warnings is a slog.Handler that passes on what is logged, and remembers the last warnings and
// errors. What they say is no secret: it is in the log.
type Warnings struct {
	slog.Handler
	kept  *warningBuffer
	attrs []slog.Attr
}

// warningBuffer holds the most recent warnings.
type warningBuffer struct {
	mu   sync.Mutex
	last []Warning
}

// warningBufferKey is the key of a *warningBuffer in a context. That buffer also gets the warnings that are
// logged with that context.
type warningBufferKey struct{}

func (k *warningBuffer) add(w Warning) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.last = append(k.last, w)
	k.last = slices.Delete(k.last, 0, max(0, len(k.last)-keptWarnings))
}

func (k *warningBuffer) all() []Warning {
	k.mu.Lock()
	defer k.mu.Unlock()
	return append([]Warning{}, k.last...)
}

// NewWarnings returns a Warnings that wraps h.
func NewWarnings(h slog.Handler) *Warnings { return &Warnings{Handler: h, kept: &warningBuffer{}} }

// Last are the warnings, the newest last.
func (w *Warnings) Last() []Warning { return w.kept.all() }

// Enabled implements slog.Handler: warnings are remembered whatever is logged.
func (w *Warnings) Enabled(ctx context.Context, l slog.Level) bool {
	return l >= slog.LevelWarn || w.Handler.Enabled(ctx, l)
}

// Handle implements slog.Handler.
func (w *Warnings) Handle(ctx context.Context, r slog.Record) error {
	if r.Level >= slog.LevelWarn {
		var text strings.Builder
		text.WriteString(r.Message)
		say := func(a slog.Attr) bool {
			text.WriteString(" " + a.String())
			return true
		}
		for _, a := range w.attrs {
			say(a)
		}
		r.Attrs(say)
		warning := Warning{At: r.Time.UTC(), Level: strings.ToLower(r.Level.String()), Text: text.String()}
		w.kept.add(warning)
		if own, ok := ctx.Value(warningBufferKey{}).(*warningBuffer); ok {
			own.add(warning)
		}
	}
	if !w.Handler.Enabled(ctx, r.Level) {
		return nil
	}
	return w.Handler.Handle(ctx, r)
}

// WithAttrs implements slog.Handler.
func (w *Warnings) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &Warnings{Handler: w.Handler.WithAttrs(attrs), kept: w.kept, attrs: slices.Concat(w.attrs, attrs)}
}

// WithGroup implements slog.Handler.
func (w *Warnings) WithGroup(name string) slog.Handler {
	return &Warnings{Handler: w.Handler.WithGroup(name), kept: w.kept, attrs: w.attrs}
}
