package daemon

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
)

// ErrIncomplete says that only one of a state's two files is there.
var ErrIncomplete = errors.New("the state is incomplete")

// loadPaired returns the settings of a state that can be used, or an error that names the file that is missing.
func loadPaired(p statefile.Place, environ []string) (statefile.Config, error) {
	c, err := p.LoadConfig()
	if err != nil || p.IsSecret() {
		return c, err
	}
	_, err = os.Lstat(p.Path())
	switch missing := errors.Is(err, fs.ErrNotExist); {
	case missing && len(c.Names) > 0:
		return c, fmt.Errorf("%w: %s is missing, although phones were paired; put a copy of it back, or run `blindpost pair`", ErrIncomplete, p.Path())
	case c.Relay == "" && p.HasPhones():
		return c, fmt.Errorf("%w: %s is missing or names no relay; copy it along with the state, "+
			"or give the relay again with `blindpost pair --relay URL`", ErrIncomplete, p.ConfigFile())
	case missing || c.Relay == "":
		return c, notPaired(p, environ)
	}
	return c, nil
}

func notPaired(p statefile.Place, environ []string) error {
	if relay := p.RefusedBy(); relay != "" {
		text := fmt.Sprintf("no phone is paired, because %v, as of the last attempt: once it is admitted, run `%s` again, with any other flags that you gave",
			ipc.ErrNotAdmitted, p.Command(environ, "setup", "--relay", relay))
		return &ipc.Failure{Text: text, NotPaired: true, NotAdmitted: true}
	}
	e := cli.Env{Environ: environ}
	hint := ""
	if user := e.Variable("SUDO_USER"); user != "" && p.IsDefault(environ) {
		hint = "; for the phones of " + user + ", run it without sudo or with `sudo -u " + user + "`"
	} else if e.SecretIsEmpty() {
		hint = "; " + cli.SecretVariable + " is set, but empty"
	}
	where := fmt.Sprintf(" (looked in %s%s)", p.Path(), hint)
	if trial, ok := p.FindTrial(e); ok {
		return trialNotPaired(trial, where)
	}
	return fmt.Errorf("%w%s", ipc.ErrNotPaired, where)
}

// trialNotPaired is [ipc.ErrNotPaired] without the advice to run `pair`, which would make the trial this computer's relay.
func trialNotPaired(t statefile.Trial, where string) error {
	return &ipc.Failure{Text: "no phone is paired" + where + ", except in a trial.\n" + t.Advice(), NotPaired: true}
}

// NotPaired returns [ipc.ErrNotPaired] with the next step for this state.
func (c Client) NotPaired() error { return c.WithState(c.adviseTrial(ipc.ErrNotPaired)) }

// adviseTrial replaces [ipc.ErrNotPaired] with one that names the trial, if there is one. Other errors pass unchanged.
func (c Client) adviseTrial(failed error) error {
	if !errors.Is(failed, ipc.ErrNotPaired) {
		return failed
	}
	p, err := c.place()
	if err != nil {
		return failed
	}
	if trial, ok := p.FindTrial(cli.Env{Environ: c.environ}); ok {
		return trialNotPaired(trial, "")
	}
	return failed
}
