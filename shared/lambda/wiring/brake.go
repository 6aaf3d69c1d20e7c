package wiring

import (
	"context"
	"time"

	"blindpost/internal/aws/flood"
	"blindpost/shared/lambda/brake"
	"blindpost/shared/settings"
)

// This file sets up the spending brake (package brake), and runs it for the sweeper.

// Brake returns the stack's spending brake, which blocks all traffic once a day's requests cost more than the allowance.
// The first call that succeeds builds it with newBrake.
func (a *App) Brake(ctx context.Context) (*brake.Brake, error) { return a.brake(ctx) }

func (a *App) newBrake(ctx context.Context) (*brake.Brake, error) {
	t, err := a.backend.Table(ctx)
	if err != nil {
		return nil, err
	}
	clients, err := a.backend.BrakeClients(ctx)
	if err != nil {
		return nil, err
	}
	v := a.values
	hasHTTPEndpoints := v.IsSet(settings.HTTPAPIID) // Agentknock's, which a flood can use besides the WebSocket API
	return &brake.Brake{
		On:        settings.Brake.Of(v),
		Allowance: float64(settings.BrakeAllowance.Of(v)) / 100, // from cents to dollars
		Throttle:  flood.Throttle{Rate: settings.ThrottleRate.Of(v), Burst: settings.ThrottleBurst.Of(v), Edge: hasHTTPEndpoints},
		Service:   brake.NewService(v, clients),
		Table:     t,
		Log:       a.backend.Log,
		Now:       a.backend.Now,
		Tell:      a.tellClosed,
	}, nil
}

func (a *App) tellClosed(ctx context.Context, since, until time.Time) error {
	c, err := a.loadComponents(ctx)
	if err != nil {
		return err
	}
	return c.skald.TellClosed(ctx, since, until)
}

// brakeTime is the brake's share of a sweeper's run. The brake goes first, because a flood can make the sweep take the rest.
const brakeTime = 20 * time.Second

// runBrake lets the brake check the day's spending, and notes in a.braked whether it blocks connections.
func (a *App) runBrake(ctx context.Context) error {
	if !a.values.IsSet(settings.APIID) {
		return nil // these functions run outside a stack
	}
	ctx, cancel := context.WithTimeout(ctx, brakeTime)
	defer cancel()
	b, err := a.brake(ctx)
	if err != nil {
		return err
	}
	err = b.Run(ctx)
	a.braked.Store(b.Closed()) // it has closed all APIs; a run can fail after that
	return err
}
