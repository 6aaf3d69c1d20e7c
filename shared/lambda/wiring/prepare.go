package wiring

import "context"

// Prepare loads the root certificates, and makes the clients and the relay that a function needs for its first request.
// It connects to nothing. This work is fastest now: Lambda gives a process a whole processor while it starts, and later only
// a share in proportion to its memory. Errors are ignored, because the first request tries again and reports them.
func (a *App) Prepare(ctx context.Context, f Function) {
	if a.backend.LoadRoots != nil {
		a.backend.LoadRoots()
	}
	_, _ = a.backend.SQS(ctx)
	onlyEnqueues := f == Disconnect && a.hasIngressQueue()
	if !onlyEnqueues {
		_, _ = a.loadComponents(ctx)
	}
}
