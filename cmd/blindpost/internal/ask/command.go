// Package ask has the commands with which a script or a coding agent reaches a phone: pair, phones, ask, notify,
// hook and daemon. They parse and print; package askd does the rest.
package ask

import (
	"context"

	"blindpost/cmd/blindpost/internal/askcmd"
	"blindpost/cmd/blindpost/internal/askd"
	"blindpost/cmd/blindpost/internal/cli"
)

// Exit statuses of ask; notify has those that apply to it.
const (
	statusRejected    = 1
	statusMisuse      = askcmd.StatusMisuse
	statusTimedOut    = 3
	statusFailed      = 4
	statusInterrupted = 130
)

// command is an [askcmd.Command].
type command struct {
	*askcmd.Command
	env   cli.Env
	state string
}

func newCommand(e cli.Env, name, usage, about string) *command {
	return &command{Command: askcmd.New(e, name, usage, about), env: e}
}

func (c *command) parse(args []string) ([]string, error) {
	defer func() { c.state = c.State }()
	return c.ParseWords(args)
}

func (c *command) parseFlags(args []string) error {
	defer func() { c.state = c.State }()
	return c.ParseFlags(args)
}

func (c *command) given(name string) bool          { return c.Given(name) }
func (c *command) fail(status int, err error) int  { return c.Fail(status, err) }
func (c *command) misuse(err error) int            { return c.Misuse(err) }
func (c *command) note(format string, args ...any) { c.Note(format, args...) }

func (c *command) do(ctx context.Context, call askd.Call) (askd.Reply, error) { return c.Do(ctx, call) }

var (
	errLongInput = askcmd.ErrLongInput
	readAll      = askcmd.ReadAll
	printJSON    = askcmd.PrintJSON
)

const maxTimeout = askcmd.MaxAnswerTime
