package daemon

import (
	"context"
	"fmt"

	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
)

// checkProcess returns an error if no background process of this build is running and none could be started.
func (c Client) checkProcess(p statefile.Place) error {
	if err := p.Prepare(); err != nil {
		return err
	}
	cause := p.CheckStartable()
	if cause == nil {
		return nil
	}
	// A process of another build does not count, because it would end at the call.
	if process, err := c.Status(context.Background(), ipc.ProbeTimeout); err == nil && process.Build == ipc.Build() {
		return nil
	}
	return p.ExplainDenied(fmt.Errorf("the background process could not start: %w", cause))
}
