// Package demo is `blindpost demo`: it starts a relay in this process, runs scripted peers of one protocol against it and
// checks the delivery guarantees on the way.
package demo

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/escape"
	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/shared/standalone"
)

const demoAbout = `Start a relay on a free port, let peers pair and talk through it, and check the
relay's guarantees. It takes seconds, needs nothing, and leaves nothing
behind.`

// scenarios holds the demo of each protocol.
var scenarios = map[string]func(context.Context, *scenario){
	"skald":      func(ctx context.Context, s *scenario) { (&skaldDemo{scenario: s}).play(ctx) },
	"agentknock": func(ctx context.Context, s *scenario) { (&agentknockDemo{scenario: s}).play(ctx) },
	"aelos":      func(ctx context.Context, s *scenario) { (&aelosDemo{scenario: s}).play(ctx) },
}

func demoDialects() string { return strings.Join(slices.Sorted(maps.Keys(scenarios)), ", ") }

// demoSettings are the settings of a demo. The last five are not flags: tests
// set them, to shorten waits and to break the relay.
type demoSettings struct {
	dialect string
	verbose bool
	keep    bool
	json    bool

	stepTimeout time.Duration // how long one step may take
	limits      standalone.Limits
	// tap is given the relay's log at startup, so that a test can plant a leak in it.
	tap func(log io.Writer)
	// redelivers is true for a relay that cannot see pongs. Such a relay resends the last message that
	// a phone received before it lost its network.
	redelivers bool
	// start starts the relay.
	start func(dir string, settings demoSettings, show func(line string)) (*demoRelay, error)
}

func defaultDemo() demoSettings {
	return demoSettings{dialect: "skald", stepTimeout: 10 * time.Second, limits: standalone.DefaultLimits(), start: startDemoRelay}
}

// Run is `blindpost demo`.
func Run(ctx context.Context, e cli.Env, args []string) int {
	settings := defaultDemo()
	f := settings.flags()
	err := cli.ParseArgs(f, args)
	switch {
	case errors.Is(err, flag.ErrHelp):
		cli.Help(e.Stdout, f, "[flags]", demoAbout)
		return 0
	case err == nil && f.NArg() > 0:
		err = fmt.Errorf("unexpected argument %q", f.Arg(0))
	case err == nil && scenarios[settings.dialect] == nil:
		err = fmt.Errorf("unknown dialect %q; choose one of: %s", settings.dialect, demoDialects())
	}
	if err != nil {
		cli.PrintError(e, "demo", err)
		fmt.Fprintln(e.Stderr, "`blindpost demo --help` lists the flags.")
		return 2
	}
	return playDemo(ctx, e, settings)
}

// playDemo runs the demo in a folder of its own and returns the exit status.
func playDemo(ctx context.Context, e cli.Env, settings demoSettings) int {
	narration := e.Stdout
	if settings.json {
		narration = e.Stderr
	}
	s := terminal.NewScreen(cli.Env{Stdout: narration, Stderr: narration, Environ: e.Environ}, "")
	began := time.Now()
	dir, err := os.MkdirTemp("", "blindpost-demo-")
	if err != nil {
		s.Warn("demo: failed to create a folder: %v", err)
		return 1
	}
	if !settings.keep {
		defer func() {
			if err := os.RemoveAll(dir); err != nil {
				cli.PrintError(e, "demo", fmt.Errorf("failed to remove %s: %w", dir, err))
			}
		}()
	}
	r := &demoReport{screen: s}
	scenarios[settings.dialect](ctx, &scenario{demoReport: r, demoSettings: settings, dir: dir})
	if settings.keep {
		s.Note("\nThe relay's files are in %s", dir)
	}
	if ctx.Err() != nil {
		s.Warn("demo: interrupted")
		return 1
	}
	s.Note("\nThat took %.1f s.", time.Since(began).Seconds())
	status := r.finish()
	if settings.json {
		result := demoResult{Dialect: settings.dialect, OK: status == 0, Checks: r.results}
		if settings.keep {
			result.Folder = dir
		}
		if err := escape.PrintJSON(e.Stdout, result); err != nil {
			return cli.Fail(e, "demo", err)
		}
	}
	return status
}

func (s *demoSettings) flags() *flag.FlagSet {
	f := cli.NewFlags("demo")
	f.StringVar(&s.dialect, "dialect", s.dialect, "`name` of the protocol to speak: "+demoDialects())
	f.BoolVar(&s.verbose, "verbose", false, "show what the relay logs")
	f.BoolVar(&s.json, "json", false, "print the checks as one JSON object; the narration goes to standard error")
	f.BoolVar(&s.keep, "keep", false, "keep the relay's data directory")
	return f
}

// Flags are the flags of `blindpost demo`.
func Flags() *flag.FlagSet { return new(defaultDemo()).flags() }
