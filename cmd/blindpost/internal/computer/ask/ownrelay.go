package ask

import (
	"context"
	"slices"

	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
	"blindpost/cmd/blindpost/internal/operator/localrelay"
	"blindpost/internal/app/inbox"
)

// diagnoseOwnRelay adds the faults of a relay that `blindpost setup` has made on this computer.
func (c *statusCommand) diagnoseOwnRelay(ctx context.Context, r *statusReport) {
	for _, fault := range localrelay.Diagnose(ctx, c.Env, r.Relay, r.Connected) {
		failed := slices.IndexFunc(r.Problems, func(w ipc.Warning) bool { return w.Problem == problemCheckFailed })
		if fault.Kind == localrelay.Stopped && failed >= 0 {
			r.Problems[failed].Text = fault.Text // it is the cause of that failure
			continue
		}
		r.Problems = append(r.Problems, ipc.Warning{Problem: inbox.Problem(fault.Kind), Text: fault.Text})
	}
}

// ownRelayWarnings warns if phones cannot reach the relay that runs on this computer. The pairing command would not
// notice, because it connects through a local socket.
func (c *pairCommand) ownRelayWarnings(ctx context.Context, s statefile.Settings) (warnings []string) {
	for _, fault := range localrelay.Diagnose(ctx, c.Env, s.Relay, true) {
		if fault.Kind == localrelay.Unreachable && s.PublicURL == "" {
			warnings = append(warnings, "Careful, "+c.WithState(fault.Text)) // without a full stop, because it may end with a command
		}
	}
	return warnings
}
