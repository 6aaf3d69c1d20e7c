package wiring

import (
	"context"
	"errors"

	"blindpost/shared/base/panics"
)

// sweeper runs a batch from the jobs queue. When the schedule calls it, it runs the spending brake
// and a sweep instead.
func (a *App) sweeper(ctx context.Context, payload []byte) (any, error) {
	var e event
	if err := decode(payload, &e); err != nil {
		return nil, err
	}
	batch, fromQueue := e.queueBatch()
	if !fromQueue && !fromSchedule(e.Source) {
		return nil, errors.New("failed to read the event: it comes neither from a queue nor from a schedule")
	}
	c, err := a.loadComponents(ctx)
	if err != nil {
		return nil, err
	}
	if !fromQueue {
		return struct{}{}, errors.Join(a.runBrake(ctx), a.sweep(ctx, c))
	}
	return a.jobs.Consume(ctx, batch, c.runJob), nil
}

// sweep writes the heartbeat, runs the relay's periodic work, and records whether that has failed.
// The heartbeat only says that the relay is up, so it does not depend on the result.
func (a *App) sweep(ctx context.Context, c *components) error {
	return a.sweeps.Run(ctx, c.table, a.backend.Now(), func() (err error) {
		defer panics.Recover(&err, func(v any) { panics.Log(ctx, a.backend.Log, "the sweep panicked", v) })
		return errors.Join(c.relay.Beat(ctx), c.relay.Sweep(ctx))
	})
}
