package daemon

import (
	"context"

	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
)

// KeepAlive keeps the background process of a secret from exiting for idleness, until ctx or that process ends. It never
// starts a process, which would take the connection back from another user of the secret. The process of a state file
// stays long enough by itself.
func (c Client) KeepAlive(ctx context.Context) {
	if p, err := c.place(); err == nil && p.IsSecret() {
		_, _ = c.attempt(ctx, new(ipc.KeepAliveCall)) // after a failure the next call starts a process as usual
	}
}
