package ask

import (
	"cmp"
	"context"
	"io"

	"blindpost/cmd/blindpost/internal/computer/askcmd"
	"blindpost/cmd/blindpost/internal/computer/introduce"
)

// removeWithHosts is `phones remove` with --ssh or --via. It returns the exit status.
func (c *phonesCommand) removeWithHosts(ctx context.Context, name string) (status int) {
	options := hostOptions(c.Command, c.hosts.targets)
	if c.json {
		options.Env.Stdout = io.Discard
	}
	results, err := introduce.Remove(ctx, options, name)
	if c.json && results != nil {
		err = cmp.Or(err, askcmd.PrintJSON(c.Env.Stdout, map[string]any{"phone": name, "hosts": results}))
	}
	if err != nil {
		status = c.Fail(1, err)
	}
	if results != nil {
		c.adviseHosts(name)
		adviseExport(c.Command)
	}
	return status
}
