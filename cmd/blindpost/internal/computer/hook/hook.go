// Package hook is `blindpost hook`: it takes what stops a coding agent to the phone, and installs itself in the
// coding agents' settings. Package agents knows their formats, and package presence whether the user is at the desk.
//
// No failure lets a call run: it leaves the decision to the terminal.
package hook

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"runtime/debug"
	"time"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/computer/agents"
	"blindpost/cmd/blindpost/internal/computer/askcmd"
	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/shared/client/skald"
)

const about = `Forward the prompts, questions and results of coding agents to your phone while you are away.
"install" sets up AGENT, which is %s, or else each one that it
finds. "uninstall" undoes that. Without either word this is the hook itself, which
reads the agent's JSON. If it fails or gets no answer, the agent prompts as usual.
` + cli.HookVariable + `=on or off turns the hook on or off for one run of an agent.`

const (
	// margin is added to --wait for the coding agent's own timeout, so that the hook ends first.
	margin = 30 * time.Second
	// installedWait is the default of --wait with --agent.
	installedWait = 12 * time.Hour
	// installedFinishedAfter is the --finished-after that install writes by default.
	installedFinishedAfter = 3 * time.Minute
)

// The values of cli.HookVariable and --headless.
const (
	on  = "on"
	off = "off"
)

// command is one run of `blindpost hook`. Entries that older releases have installed lack --finished-after and --hold, so
// those defaults keep the old behaviour, and install writes its own values explicitly.
type command struct {
	*askcmd.Command
	args []string

	agent         string
	wait          time.Duration
	idle          time.Duration
	finishedAfter time.Duration
	headless      string
	hold          bool
	replies       bool
	printConfig   bool

	// lines is standard input after the event, for a plugin.
	lines *bufio.Reader
}

func newCommand(e cli.Env) *command {
	c := &command{Command: askcmd.New(e, "hook", "[install|uninstall] [AGENT] [flags]", fmt.Sprintf(about, agents.IDs()))}
	c.StringVar(&c.agent, "agent", "", "`name` of the calling agent, which install sets. Without it, each permission prompt rings at once")
	c.DurationVar(&c.wait, "wait", time.Minute, "`time` to wait for the phone; install sets it to 12h")
	c.DurationVar(&c.idle, "idle", 30*time.Second, "`time` for which a prompt stays untouched before it rings")
	c.DurationVar(&c.finishedAfter, "finished-after", 0, "`time` without input before the end of a turn rings; install sets it to 3m")
	c.StringVar(&c.headless, "headless", off, "`mode` for runs that show no prompts: with on they wait for the phone, with off the hook does nothing")
	c.BoolVar(&c.hold, "hold", false, "hold a prompt that only the hook can answer, even while you are at the computer, until you press a key; install turns it on")
	c.BoolVar(&c.replies, "replies", false, "let the phone send the next instruction when the agent has finished")
	c.BoolVar(&c.printConfig, "print-config", false, "print a hook for permission prompts alone, or with install all that it would write, and change nothing")
	return c
}

// Flags are the flags of `blindpost hook`.
func Flags() *flag.FlagSet { return newCommand(cli.Env{}).FlagSet }

// Summary is the line about `blindpost hook` in the list of commands.
func Summary() string { return "forward prompts from " + agents.Names() + " to your phone" }

// Subcommands are the words that may follow `blindpost hook`.
func Subcommands() []cli.Subcommand {
	return []cli.Subcommand{
		{Name: "install", Args: "[AGENT]", Summary: "set up " + agents.IDs() + ", or each one that is found"},
		{Name: "uninstall", Args: "[AGENT]", Summary: "remove the hook from the agents' settings"},
	}
}

// errReplyToModel ends the hook with the status 2, which passes standard error to the model; see [agents.Output].
var errReplyToModel = errors.New("the phone has sent a reply")

// Run is `blindpost hook`. Its failures have the status 1, which decides nothing. A coding agent may take 2 for a denial.
func Run(ctx context.Context, e cli.Env, args []string) (status int) {
	// A fatal error that recover cannot catch then ends the process by a signal, and not with status 2.
	debug.SetTraceback("crash")
	c := newCommand(e)
	defer func() {
		if p := recover(); p != nil {
			status = c.Fail(1, fmt.Errorf("internal error: %v", p))
		}
	}()
	switch err := c.run(ctx, args); {
	case err == nil, errors.Is(err, flag.ErrHelp):
		return 0
	case errors.Is(err, errReplyToModel):
		return 2
	default:
		return c.Fail(1, err)
	}
}

func (c *command) run(ctx context.Context, args []string) error {
	c.args = args
	words, err := c.ParseWords(args)
	if err != nil {
		return err
	}
	if c.agent != "" && !c.Given("wait") {
		c.wait = installedWait
	}
	if err := c.checkFlags(); err != nil {
		return err
	}
	switch {
	case len(words) > 0 && words[0] == "install":
		return c.install(words[1:])
	case len(words) > 0 && words[0] == "uninstall":
		return c.uninstall(words[1:])
	case len(words) == 1 && words[0] == takeOverWord:
		return c.takeOver(ctx)
	case len(words) > 0:
		return fmt.Errorf("unexpected argument %q: it must be install or uninstall, and `blindpost status` lists the hooks", words[0])
	case c.printConfig:
		return c.printPastedConfig()
	case c.agent == "":
		return c.pasted(ctx)
	}
	return c.installed(ctx)
}

func (c *command) checkFlags() error {
	switch {
	case c.wait <= 0 || c.wait > skald.Freshness:
		return fmt.Errorf("--wait must be positive and at most %v", skald.Freshness)
	case c.idle <= 0:
		return errors.New("--idle must be positive")
	case c.finishedAfter < 0:
		return errors.New("--finished-after must not be negative")
	case c.headless != on && c.headless != off:
		return errors.New("--headless must be on or off")
	}
	return nil
}

func findAgent(id string) (agents.Agent, error) {
	a, ok := agents.Find(id)
	if !ok {
		return a, fmt.Errorf("unknown agent %q: it must be %s", id, agents.IDs())
	}
	return a, nil
}

// read returns the input, and false if the hook has nothing more to do.
func (c *command) read(ctx context.Context, stdin io.Reader) (_ agents.Input, ok bool, _ error) {
	ctx, cancel := context.WithTimeout(ctx, min(c.wait, time.Minute)+margin/2)
	defer cancel()
	type result struct {
		in  agents.Input
		err error
	}
	done := make(chan result, 1)
	go func() {
		in, err := agents.ReadInput(stdin)
		done <- result{in, err}
	}()
	var r result
	select {
	case r = <-done:
	case <-ctx.Done():
		r.err = context.Cause(ctx)
	}
	switch {
	case errors.Is(r.err, agents.ErrLongInput):
		return r.in, false, c.leaveToTerminal(r.err)
	case r.err != nil:
		return r.in, false, r.err
	}
	return r.in, !r.in.IsForeign() || needsDenial(r.in), nil
}

// leaveToTerminal leaves the decision to the terminal. The cause of a failure goes to standard error, which decides nothing.
func (c *command) leaveToTerminal(err error) error {
	if err != nil && !errors.Is(err, ipc.ErrTimeout) {
		c.Note("the terminal decides: %v", err)
	}
	return nil
}

func needsDenial(in agents.Input) bool { return agents.Denial(in.Event(), "") != nil }

// refuse answers an event for which the hook is not meant. A coding agent reads a denial only after status 0.
func (c *command) refuse(event string) error {
	err := fmt.Errorf("this hook answers %s only, and was called for %.64q: `blindpost hook install` sets it up", agents.PermissionRequest, event)
	answer := agents.Denial(event, c.Name()+": "+err.Error())
	if answer == nil {
		return err
	}
	c.Note("%v", err)
	return askcmd.PrintJSON(c.Env.Stdout, answer)
}

type object = map[string]any
