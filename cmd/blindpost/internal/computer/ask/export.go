package ask

import (
	"context"
	"flag"
	"fmt"
	"strings"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/computer/askcmd"
	"blindpost/cmd/blindpost/internal/computer/daemon"
	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
	"blindpost/internal/app/inbox"
)

const exportAbout = `Print a paired state and its settings as one secret value, for a CI job or a container.
There, put it into BLINDPOST_SECRET, or into a file that BLINDPOST_SECRET_FILE names.
The job needs a state of its own, so the default state is refused:

  blindpost pair --state ci.json --computer CI --relay URL
  blindpost export --state ci.json`

func newExport(e cli.Env) *askcmd.Command {
	return askcmd.New(e, "export", "--state FILE", exportAbout)
}

// ExportFlags are the flags of `blindpost export`.
func ExportFlags() *flag.FlagSet { return newExport(cli.Env{}).FlagSet }

// RunExport is `blindpost export`.
func RunExport(_ context.Context, e cli.Env, args []string) int {
	c := newExport(e)
	if err := c.ParseFlags(args); err != nil {
		return c.Misuse(err)
	}
	place, err := statefile.Find(c.State)
	if err != nil {
		return c.Fail(1, err)
	}
	value, phones, err := daemon.Export(place, e.Environ)
	if err != nil {
		return c.Fail(1, c.Client().WithState(err))
	}
	if err := place.RecordExport(); err != nil {
		c.Note("warning: failed to record the export, so later commands may treat this state as one that was never exported: %v", err)
	}
	if _, err := fmt.Fprintln(e.Stdout, value); err != nil {
		return c.Fail(1, fmt.Errorf("failed to print the secret: %w", err))
	}
	c.Note("keep this value secret. Whoever has it can send requests and notifications to %s under this state's name, "+
		"and can read and forge the job's messages and their answers. If it leaks, unpair that computer in the app.", strings.Join(phones, ", "))
	c.Note("the value holds the phones and their passkeys, so export again after you add or remove one.")
	return 0
}

// adviseExport reminds the user to export the state again, after a command has changed its phones or passkeys.
func adviseExport(c *askcmd.Command) {
	place, err := statefile.Find(c.State)
	if err != nil {
		return
	}
	if advice := place.ExportAdvice(c.Env.Environ); advice != "" {
		c.Note("%s", advice)
	}
}

// outdatedSecret returns the warning for a secret that names only removed phones.
func outdatedSecret(place statefile.Place, phones []listedPhone) (ipc.Warning, bool) {
	unknown := 0
	for _, p := range phones {
		if inbox.Problem(p.Push) == inbox.UnknownToRelay {
			unknown++
		}
	}
	return ipc.OutdatedSecretWarning(place, unknown, len(phones))
}
