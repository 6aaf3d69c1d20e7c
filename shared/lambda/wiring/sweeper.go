package wiring

import (
	"context"
	"errors"

	"github.com/aws/aws-lambda-go/events"

	"blindpost/internal/util/panics"
)

// Sweeper is the function that does the periodic work, and runs the jobs of the jobs queue.
const Sweeper Function = "sweeper"

// sweeper passes an event of functions/sweeper to the method of its trigger.
func (a *App) sweeper(ctx context.Context, payload []byte) (any, error) {
	var e event
	if err := decode(payload, &e); err != nil {
		return nil, err
	}
	switch {
	case e.fromQueue():
		return a.handleJobs(ctx, e.batch())
	case e.fromSchedule():
		return noResult, a.handleSchedule(ctx)
	}
	return nil, errors.New("failed to read the event: it comes neither from a queue nor from a schedule")
}

// handleJobs runs a batch from the jobs queue. The response lists the messages that SQS must deliver again.
func (a *App) handleJobs(ctx context.Context, batch events.SQSEvent) (events.SQSEventResponse, error) {
	c, err := a.loadComponents(ctx)
	if err != nil {
		return events.SQSEventResponse{}, err
	}
	return a.jobs.Consume(ctx, batch, c.runJob), nil
}

// handleSchedule runs the spending brake and then a sweep, even if the brake has failed.
func (a *App) handleSchedule(ctx context.Context) error {
	c, err := a.loadComponents(ctx)
	if err != nil {
		return err
	}
	return errors.Join(a.runBrake(ctx), a.sweep(ctx, c))
}

// sweep writes the heartbeat, runs the relay's periodic work, and records whether that has failed.
// The heartbeat only says that the relay is up, so it does not depend on the result.
func (a *App) sweep(ctx context.Context, c *components) error {
	return a.sweeps.Run(ctx, c.table, a.backend.Now(), func() (err error) {
		defer panics.Recover(&err, func(v any) { panics.Log(ctx, a.backend.Log, "the sweep panicked", v) })
		return errors.Join(c.relay.Beat(ctx), c.relay.Roster.Sync(ctx), c.relay.Sweep(ctx))
	})
}
