package daemon

import (
	"context"

	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
)

// buildFor returns the build that a call names as its caller's, which is nearly always this program's.
//
// A background process of v0.16.0 exits at the first call of another build, and has its waiting check-ins only in memory.
// While it has any, a call therefore names the process's own build. The first call after that replaces the process.
func (c Client) buildFor(ctx context.Context, p statefile.Place, op ipc.Operation) string {
	if c.build != "" {
		return c.build
	}
	own := ipc.Build()
	if !op.StartsProcess() || p.SavesCheckIns() {
		return own
	}
	ctx, cancel := context.WithTimeout(ctx, ipc.ProbeTimeout)
	defer cancel()
	process, err := c.Status(ctx, ipc.ProbeTimeout)
	if err != nil || process.Build == "" || process.Build == own {
		return own
	}
	c.build = process.Build
	if report, err := c.List(ctx); err == nil && report.Outbox != nil && len(report.Outbox.CheckIns) > 0 {
		return process.Build
	}
	return own
}
