package ask

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/cmd/blindpost/internal/computer/daemon"
	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
	"blindpost/shared/base/backoff"
)

// waitNoticeDelay keeps the notice from appearing before an error that comes at once.
const waitNoticeDelay = 300 * time.Millisecond

// announceWait tells a person at a terminal whose answer the command waits for. It runs beside the request, so that
// it cannot delay it. Nothing is printed after stop has returned.
func (c *askCommand) announceWait(ctx context.Context, client daemon.Client) (stop func()) {
	if _, _, isTerminal := terminal.Size(c.Env.Stderr); !isTerminal {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	options := c.Options()
	var announcer sync.WaitGroup
	announcer.Go(func() {
		if backoff.Sleep(ctx, waitNoticeDelay) != nil {
			return
		}
		phones, _ := client.Phones(ctx) // the request reports any failure
		if whom := awaitedPhones(phones, options); whom != "" {
			c.Note("waiting for %s", whom)
		}
	})
	return func() {
		cancel()
		announcer.Wait()
	}
}

// awaitedPhones names the phones whose answers can settle a request, or returns "" if there are none.
func awaitedPhones(phones []statefile.Phone, o daemon.Options) string {
	var names []string
	for _, p := range phones {
		isChosen := len(o.Phones) == 0 || slices.Contains(o.Phones, p.Name)
		canApprove := !o.Verify || p.Passkey != nil
		if isChosen && canApprove {
			names = append(names, p.Name)
		}
	}
	switch {
	case len(names) == 0:
		return ""
	case o.Approvals <= 1:
		return terminal.Enumerate(names, "or")
	case o.Approvals < len(names):
		return fmt.Sprintf("%d of %s", o.Approvals, terminal.Enumerate(names, "and"))
	}
	return terminal.Enumerate(names, "and")
}
