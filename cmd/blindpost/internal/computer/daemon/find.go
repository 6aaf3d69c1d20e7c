package daemon

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/terminal"
)

// ErrIncomplete says that only one of a state's two files is there.
var ErrIncomplete = errors.New("the state is incomplete")

// String names the state for a person: its file, or the variable that supplies it.
func (p Place) String() string {
	if p.IsSecret() {
		return p.secret.source
	}
	return p.state
}

func (p Place) isDefault(environ []string) bool {
	standard, err := Find(cli.Env{Environ: environ}.StateFile("ask"))
	return err == nil && standard.state == p.state
}

// command returns a line that runs a command of this program on this state.
func (p Place) command(environ []string, name string, args ...string) string {
	words := []string{name}
	if !p.isDefault(environ) {
		words = append(words, "--state", p.state)
	}
	return terminal.Command(append(words, args...)...)
}

// loadPaired returns the settings of a state that can be used, or an error that names the file that is missing.
func loadPaired(p Place, environ []string) (config, error) {
	c, err := p.loadConfig()
	if err != nil || p.IsSecret() {
		return c, err
	}
	_, err = os.Lstat(p.Path())
	switch missing := errors.Is(err, fs.ErrNotExist); {
	case missing && len(c.Names) > 0:
		return c, fmt.Errorf("%w: %s is missing, although phones were paired; put a copy of it back, or run `blindpost pair`", ErrIncomplete, p.Path())
	case c.Relay == "" && p.hasPhones():
		return c, fmt.Errorf("%w: %s is missing or names no relay; copy it along with the state, "+
			"or give the relay again with `blindpost pair --relay URL`", ErrIncomplete, p.configFile())
	case missing || c.Relay == "":
		return c, notPaired(p, environ)
	}
	return c, nil
}

func notPaired(p Place, environ []string) error {
	if relay := p.RefusedBy(); relay != "" {
		text := fmt.Sprintf("no phone is paired, because %v, as of the last attempt: once it is admitted, run `%s` again, with any other flags that you gave",
			ErrNotAdmitted, p.command(environ, "setup", "--relay", relay))
		return &Failure{Text: text, NotPaired: true, NotAdmitted: true}
	}
	e := cli.Env{Environ: environ}
	hint := ""
	if user := e.Variable("SUDO_USER"); user != "" && p.isDefault(environ) {
		hint = "; for the phones of " + user + ", run it without sudo or with `sudo -u " + user + "`"
	} else if e.SecretIsEmpty() {
		hint = "; " + cli.SecretVariable + " is set, but empty"
	}
	where := fmt.Sprintf(" (looked in %s%s)", p.Path(), hint)
	if trial, ok := p.FindTrial(e); ok {
		return trialNotPaired(trial, where)
	}
	return fmt.Errorf("%w%s", ErrNotPaired, where)
}

// explainDenied adds the usual cause to an error of the system that forbids the background process or its socket.
func (p Place) explainDenied(err error) error {
	switch {
	case !errors.Is(err, syscall.EROFS) && !errors.Is(err, fs.ErrPermission):
		return err
	case p.IsSecret():
		return fmt.Errorf("%w; set TMPDIR to a directory that this user may write", err)
	}
	return fmt.Errorf("%w; if this is a coding agent's sandbox, give the agent the tools of `blindpost mcp`, which runs outside it; "+
		"for a state that is mounted read-only, use `blindpost export`, or in a systemd unit ReadWritePaths=%s", err, filepath.Dir(p.state))
}
