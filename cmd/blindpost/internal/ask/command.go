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

	"blindpost/cmd/blindpost/internal/askd"
	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/escape"
)

// Exit statuses of ask; notify has those that apply to it.
const (
	statusRejected    = 1
	statusMisuse      = 2
	statusTimedOut    = 3
	statusFailed      = 4
	statusInterrupted = 130
)

// command is what all commands have: flags with --state, and a help.
type command struct {
	*flag.FlagSet
	env          cli.Env
	usage, about string
	state        string
}

func newCommand(e cli.Env, name, usage, about string) *command {
	c := &command{FlagSet: cli.NewFlags(name), env: e, usage: usage, about: about}
	c.StringVar(&c.state, "state", e.StateFile("ask"), "`file` with this computer's identity and its phones; it holds private keys")
	return c
}

// parse reads flags before and after the other arguments, and returns these. Everything behind "--" is one of
// them. For --help it prints the help and returns flag.ErrHelp.
func (c *command) parse(args []string) (words []string, err error) {
	for len(args) > 0 {
		if args[0] == "--" {
			words = append(words, args[1:]...)
			break
		}
		if len(args[0]) < 2 || args[0][0] != '-' {
			words, args = append(words, args[0]), args[1:]
			continue
		}
		n := 1
		if c.takesValue(args[0]) && len(args) > 1 {
			n = 2
		}
		if err := cli.ParseArgs(c.FlagSet, args[:n]); errors.Is(err, flag.ErrHelp) {
			fmt.Fprintf(c.env.Stdout, "Usage: %s %s\n\n%s\n\n", c.Name(), c.usage, c.about)
			cli.HelpFlags(c.env.Stdout, c.FlagSet)
			return nil, err
		} else if err != nil {
			return nil, err
		}
		args = args[n:]
	}
	if c.state == "" {
		return nil, errors.New("there is no place for the state: name one with --state FILE")
	}
	return words, nil
}

// takesValue reports whether an argument is a flag whose value is the next argument.
func (c *command) takesValue(arg string) bool {
	f := c.Lookup(strings.TrimPrefix(arg[1:], "-"))
	if f == nil {
		return false
	}
	_, isBool := f.Value.(interface{ IsBoolFlag() bool })
	return !isBool
}

// parseFlags is parse for a command without other arguments.
func (c *command) parseFlags(args []string) error {
	words, err := c.parse(args)
	if err == nil && len(words) > 0 {
		return fmt.Errorf("unexpected argument %q", words[0])
	}
	return err
}

// parseText is parse for a command with one text.
func (c *command) parseText(args []string) (string, error) {
	words, err := c.parse(args)
	switch {
	case errors.Is(err, flag.ErrHelp):
		return "", err
	case err != nil && strings.Contains(err.Error(), "-timeout:"):
		return "", fmt.Errorf("%w (a time has a unit, as in 30s or 5m)", err)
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

func (c *command) given(name string) (is bool) {
	c.Visit(func(f *flag.Flag) { is = is || f.Name == name })
	return is
}

// fail prints an error, unless it is the help, and returns status.
func (c *command) fail(status int, err error) int {
	if !errors.Is(err, flag.ErrHelp) {
		c.note("%v", err)
	}
	return status
}

// misuse is the end of a command whose help is a success.
func (c *command) misuse(err error) int {
	if errors.Is(err, flag.ErrHelp) {
		return 0
	}
	return c.fail(statusMisuse, err)
}

func (c *command) note(format string, args ...any) {
	fmt.Fprintf(c.env.Stderr, "%s: %s\n", c.Name(), escape.Lines(fmt.Sprintf(format, args...)))
}

func (c *command) do(ctx context.Context, call askd.Call) (askd.Reply, error) {
	place, err := askd.Find(c.state)
	if err != nil {
		return askd.Reply{}, err
	}
	return place.Do(ctx, c.env.Environ, call)
}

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
