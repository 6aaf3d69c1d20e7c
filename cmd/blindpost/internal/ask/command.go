// Package ask has the commands with which a script or a coding agent reaches a phone: pair, phones, ask, notify,
// hook and daemon. They parse and print; package askd does the rest.
package ask

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"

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

// parseText is parse for a command with one text.
func (c *command) parseText(args []string) (string, error) {
	words, err := c.parse(args)
	switch {
	case errors.Is(err, flag.ErrHelp):
		return "", err
	case err != nil && !slices.Contains(args, "--"):
		return "", fmt.Errorf("%w (a text that begins with a dash goes behind --)", err)
	case err != nil:
		return "", err
	case len(words) > 1:
		return "", fmt.Errorf("it takes one text, not %d: put it in quotes", len(words))
	case len(words) == 0 || strings.TrimSpace(words[0]) == "":
		return "", errors.New("the text is missing or empty")
	}
	return words[0], nil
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

// failureStatus is the exit status of ask and notify for the error of a call.
func failureStatus(ctx context.Context, err error) int {
	f := new(askd.Failure)
	switch errors.As(err, &f); {
	case ctx.Err() != nil:
		return statusInterrupted
	case f.TimedOut:
		return statusTimedOut
	case f.TooLarge:
		return statusMisuse
	}
	return statusFailed
}
