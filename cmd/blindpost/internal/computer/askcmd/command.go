// Package askcmd is what the commands that reach a phone share: flags with --state, their help and their messages,
// and the client of the background process.
package askcmd

import (
	"cmp"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"strings"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/escape"
	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/cmd/blindpost/internal/computer/daemon"
)

// StatusMisuse is the exit status for wrong arguments.
const StatusMisuse = 2

// Command is one run of a command. Add its flags to the FlagSet.
type Command struct {
	*flag.FlagSet
	Env cli.Env
	// State is the value of --state.
	State string
	// IsText, if set, reports whether an argument that begins with a dash is a text instead of a flag.
	IsText func(arg string) bool

	usage, about string
	clients      daemon.Clients
}

// New makes a command. Its help shows usage behind the name, and about above the flags.
func New(e cli.Env, name, usage, about string) *Command {
	c := &Command{FlagSet: cli.NewFlags(name), Env: e, usage: usage, about: about}
	c.StringVar(&c.State, "state", e.StateFile("ask"), "`file` with this computer's identity and its phones; it holds private keys")
	return c
}

// ParseWords reads flags before and after the other arguments, and returns these. Everything behind "--" is one of
// them. For --help it prints the help and returns flag.ErrHelp.
func (c *Command) ParseWords(args []string) ([]string, error) {
	words, literal, err := c.ParseSplit(args)
	return append(words, literal...), err
}

// ParseSplit is ParseWords, but returns the arguments behind "--" separately.
func (c *Command) ParseSplit(args []string) (words, literal []string, err error) {
	for len(args) > 0 && args[0] != "--" {
		n := c.FlagLength(args)
		if n == 0 {
			words = append(words, args[0])
			args = args[1:]
			continue
		}
		// It reads on after an error, because a later --json says how to print that.
		err = cmp.Or(err, cli.ParseArgs(c.FlagSet, args[:n]))
		args = args[n:]
	}
	switch {
	case errors.Is(err, flag.ErrHelp):
		cli.Help(c.Env.Stdout, c.FlagSet, c.usage, c.about)
		return nil, nil, err
	case err != nil:
		return nil, nil, err
	case c.State == "" && (c.Given("state") || !c.Env.HasSecret()):
		return nil, nil, errors.New("there is no default location for the state file: set HOME, or give --state FILE")
	case len(args) > 0:
		literal = args[1:]
	}
	return words, literal, nil
}

// FlagLength returns how many of the first arguments are one flag with its value: 0, 1 or 2.
func (c *Command) FlagLength(args []string) int {
	if len(args) == 0 || !isFlag(args[0]) {
		return 0
	}
	if c.IsText != nil && c.IsText(args[0]) {
		return 0
	}
	if f := c.Lookup(strings.TrimPrefix(args[0][1:], "-")); f != nil && len(args) > 1 {
		if _, isBool := f.Value.(interface{ IsBoolFlag() bool }); !isBool {
			return 2
		}
	}
	return 1
}

func isFlag(arg string) bool { return strings.HasPrefix(arg, "-") && arg != "-" && arg != "--" }

// ParseFlags is ParseWords for a command without other arguments.
func (c *Command) ParseFlags(args []string) error {
	words, err := c.ParseWords(args)
	if err == nil && len(words) > 0 {
		return fmt.Errorf("unexpected argument %q", words[0])
	}
	return err
}

// Given reports whether the arguments had a flag.
func (c *Command) Given(name string) (is bool) {
	c.Visit(func(f *flag.Flag) { is = is || f.Name == name })
	return is
}

// Fail prints an error, unless it is the help, and returns status.
func (c *Command) Fail(status int, err error) int {
	if !errors.Is(err, flag.ErrHelp) {
		c.Note("%v", err)
	}
	return status
}

// Misuse prints a usage error and returns 2. After --help it returns 0.
func (c *Command) Misuse(err error) int {
	if errors.Is(err, flag.ErrHelp) {
		return 0
	}
	return c.Fail(StatusMisuse, err)
}

// Note prints a message on standard error. It may quote foreign text.
func (c *Command) Note(format string, args ...any) {
	text := c.Name() + ": " + escape.Lines(fmt.Sprintf(format, args...))
	fmt.Fprintln(c.Env.Stderr, terminal.Fit(c.Env.Stderr, text))
}

// WithState adds this command's --state to the commands that a message advises. The errors and warnings of
// [Command.Client] have it already.
func (c *Command) WithState(message string) string {
	return terminal.WithState(c.Env, c.State, message)
}

// Client returns a new client of the state's background process.
func (c *Command) Client() daemon.Client { return c.clients.New(c.State, c.Env) }

// PrintJSON prints one line in which every character that could act on a terminal is an escape.
func PrintJSON(w io.Writer, v any) error {
	return json.NewEncoder(escape.JSON(w)).Encode(v)
}
