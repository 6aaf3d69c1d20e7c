package wiring

import (
	"context"
	"errors"

	"blindpost/shared/base/panics"
)

// sweeper runs jobs, and what is due when the schedule calls it.
func (a *App) sweeper(ctx context.Context, payload []byte) (any, error) {
	var e event
	if err := decode(payload, &e); err != nil {
		return nil, err
	}
	batch, fromQueue := e.ofQueue()
	if !fromQueue && !fromSchedule(e.Source) {
		return nil, errors.New("failed to read the event: it comes neither from a queue nor from a schedule")
	}
	c, err := a.core(ctx)
	if err != nil {
		return nil, err
	}
	if !fromQueue {
		return struct{}{}, errors.Join(a.runBrake(ctx), a.sweep(ctx, c))
	}
	return a.jobs.Consume(ctx, batch, c.run), nil
}

// sweep writes the heartbeat, does what is due, and records whether that has failed. The heartbeat only says that the
// relay is up, so it does not depend on the result.
func (a *App) sweep(ctx context.Context, c *core) error {
	return a.sweeps.Run(ctx, c.table, a.backend.Now(), func() (err error) {
		defer panics.Recover(&err, func(v any) { panics.Log(ctx, a.backend.Log, "the sweep panicked", v) })
		return errors.Join(c.relay.Beat(ctx), c.relay.Sweep(ctx))
	})
}
