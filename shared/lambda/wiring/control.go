package wiring

import (
	"context"

	"blindpost/shared/relay/admin"
	"blindpost/shared/relay/admin/control"
)

// Control and Reader are optional functions that a host's own programs invoke. They run the program of functions/sweeper
// with its settings and its log, but each has a role of its own, and takes no event of a queue or the schedule.
const (
	Control Function = "control"
	Reader  Function = "reader" // it only answers show and list, and its role cannot write
)

// handleControl answers a request of package control.
func (a *App) handleControl(ctx context.Context, f Function, payload []byte) (control.Reply, error) {
	c, err := a.loadComponents(ctx)
	if err != nil {
		return control.Reply{}, admin.FailureOf(err)
	}
	mayWrite := f == Control
	return control.Handle(ctx, c.relay, payload, mayWrite)
}
