package wiring

import (
	"context"
	"time"

	"blindpost/shared/base/backoff"
	"blindpost/shared/settings"
)

// Prepare loads the root certificates, and makes the clients and the relay that a function needs for its first request.
// It connects to nothing. Lambda gives a process a whole processor while it starts, and later only a share by its memory.
// What fails here fails again in the first request, which reports it.
func (a *App) Prepare(ctx context.Context, f Function) {
	if a.backend.LoadRoots != nil {
		a.backend.LoadRoots()
	}
	_, _ = a.backend.SQS(ctx)
	if f != Disconnect || settings.IngressQueueURL.Of(a.values) == "" {
		_, _ = a.loadComponents(ctx)
	}
}

// fromSchedule reports whether the schedule has sent an event with this source.
func fromSchedule(source string) bool { return source == "aws.events" || source == "aws.scheduler" }

const (
	// overlapTime is how long a keep-warm call sleeps. It is assumed to exceed the gap between the schedule's two calls.
	overlapTime = 80 * time.Millisecond
	// overlapEveryMinutes is how often the keep-warm calls overlap. Lambda is reported to keep an idle
	// process for five minutes or more.
	overlapEveryMinutes = 5
)

// stayWarm handles a scheduled keep-warm call of functions/message. A new connection queues two jobs at once, so two
// processes must be warm. The schedule therefore calls twice. Every few minutes both calls sleep, so that they overlap
// and Lambda has to use two processes.
func (a *App) stayWarm(ctx context.Context) error {
	if a.backend.Now().Minute()%overlapEveryMinutes != 0 {
		return nil
	}
	return backoff.Sleep(ctx, overlapTime)
}
