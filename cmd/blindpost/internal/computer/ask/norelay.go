package ask

import (
	"errors"
	"fmt"
	"net/url"

	"blindpost/cmd/blindpost/internal/cli/dial"
	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
)

// adviseSetup adds the next step to the error of a computer that has never had a relay, and has found none on localhost.
// It also names a trial there, which would become this computer's relay if the user trusted its certificate.
func (c *relayCommand) adviseSetup(place statefile.Place, err error) error {
	failure, ok := errors.AsType[*ipc.Failure](err)
	if !ok {
		return err
	}
	if u, invalid := url.Parse(c.relay); invalid != nil || !dial.IsLoopback(u.Hostname()) {
		return err
	}
	if trial, ok := place.FindTrial(c.Env); ok && failure.Untrusted {
		return fmt.Errorf("%w\nThis computer already has a paired trial, which needs no second pairing.\n%s", err, trial.Advice())
	}
	if !failure.Refused {
		return err
	}
	if stored, unreadable := place.Settings(); unreadable != nil || stored.Relay != "" {
		return err
	}
	return fmt.Errorf("%w\nThis computer has no relay yet. To set one up, or connect to an existing one:%s", err, terminal.OnOwnLine(c.commandLine("setup")))
}
