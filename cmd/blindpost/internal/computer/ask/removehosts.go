package ask

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"blindpost/cmd/blindpost/internal/cli/escape"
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
		err = cmp.Or(err, askcmd.PrintJSON(c.Env.Stdout, results))
	}
	if err != nil {
		status = c.Fail(1, c.Client().WithState(err))
	}
	if results != nil {
		c.adviseHosts(name)
		adviseExport(c.Command)
	}
	return status
}

// setHostToForget parses the value of --forget-host.
func (c *phonesCommand) setHostToForget(host string) error {
	switch {
	case host == "":
		return errors.New("it must not be empty")
	case c.hostToForget != "":
		return errors.New("it must be given only once")
	}
	c.hostToForget = host
	return nil
}

// forgetHost is `phones remove --forget-host`.
func (c *phonesCommand) forgetHost() error {
	place, err := c.Client().Place()
	if err != nil {
		return err
	}
	abandoned, err := introduce.ForgetHost(place, c.hostToForget)
	if err != nil {
		return err
	}
	if c.json {
		return askcmd.PrintJSON(c.Env.Stdout, map[string]any{"forgotten": c.hostToForget, "abandoned": append([]string{}, abandoned...)})
	}
	host := escape.Line(c.hostToForget)
	fmt.Fprintf(c.Env.Stdout, "Forgot %s.\n", host)
	for _, phone := range abandoned {
		fmt.Fprintf(c.Env.Stdout, "Abandoned the removal of %s: if %s still exists, it may still have that phone.\n", escape.Line(phone), host)
	}
	if len(abandoned) == 0 {
		fmt.Fprintln(c.Env.Stdout, "No removal was outstanding there.")
	}
	return nil
}
