package presence

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/computer/askcmd"
	"blindpost/internal/util/atomicfile"
	"blindpost/internal/util/textfile"
	"blindpost/shared/settings"
)

const (
	awayAbout = `Tell the hooks of coding agents that you have left, so that each prompt rings the phone at
once. It lasts for DURATION, such as 45m, or until "blindpost back".`
	backAbout = `End "blindpost away". The hooks of coding agents use your last keystroke again to decide
whether you are away.`
)

// Dir is the directory beside a state file that holds the markers of hooks, and what away or back has set.
func Dir(state string) string {
	if resolved, err := filepath.EvalSymlinks(state); err == nil {
		state = resolved
	}
	return state + ".hook"
}

// override is what away or back has last said.
type override struct {
	Away  bool      `json:"away,omitempty"`
	Until time.Time `json:"until,omitzero"`
	// Back is when the user ran back, which counts as input.
	Back time.Time `json:"back,omitzero"`
}

func (o override) isAway(now time.Time) bool {
	return o.Away && (o.Until.IsZero() || now.Before(o.Until))
}

func overrideFile(dir string) string { return filepath.Join(dir, "away.json") }

func readOverride(dir string) (o override) {
	if doc, err := textfile.ReadBytes(overrideFile(dir), textfile.MaxNote); err != nil || json.Unmarshal(doc, &o) != nil {
		return override{}
	}
	return o
}

func (o override) write(dir string) error {
	doc, err := json.Marshal(o)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	return atomicfile.Write(overrideFile(dir), doc, 0o600)
}

// Describe says how long `blindpost away` lasts, and returns "" if it is not in effect.
func Describe(state string) string {
	switch o := readOverride(Dir(state)); {
	case !o.isAway(time.Now()):
		return ""
	case o.Until.IsZero():
		return "away until `blindpost back`"
	default:
		return "away until " + o.Until.Local().Format("Mon 15:04")
	}
}

func newAway(e cli.Env) *askcmd.Command {
	return askcmd.New(e, "away", "[DURATION] [flags]", awayAbout)
}
func newBack(e cli.Env) *askcmd.Command { return askcmd.New(e, "back", "[flags]", backAbout) }

// AwayFlags are the flags of `blindpost away`.
func AwayFlags() *flag.FlagSet { return newAway(cli.Env{}).FlagSet }

// BackFlags are the flags of `blindpost back`.
func BackFlags() *flag.FlagSet { return newBack(cli.Env{}).FlagSet }

// Away returns `blindpost away`. brokenHooks describes the installed hooks that cannot ring the phone.
func Away(brokenHooks func(cli.Env) []string) cli.RunFunc {
	return func(_ context.Context, e cli.Env, args []string) int { return runAway(e, args, brokenHooks) }
}

func runAway(e cli.Env, args []string, brokenHooks func(cli.Env) []string) int {
	c := newAway(e)
	o := override{Away: true}
	words, err := c.ParseWords(args)
	if err != nil {
		return c.Misuse(err)
	}
	if len(words) > 0 {
		d, err := settings.ParseDuration(words[0])
		if err != nil || d <= 0 || len(words) > 1 {
			return c.Misuse(errors.New("the argument must be one positive duration, such as 45m or 2h"))
		}
		o.Until = time.Now().Add(d)
	}
	if err := o.write(Dir(c.State)); err != nil {
		return c.Fail(1, err)
	}
	away := c.WithState(Describe(c.State))
	if broken := brokenHooks(e); len(broken) > 0 {
		fmt.Fprintf(e.Stdout, "You are %s, but not every coding agent can ring your phone:\n* %s\n", away, strings.Join(broken, "\n* "))
		return 0
	}
	fmt.Fprintf(e.Stdout, "You are %s. Coding agents ring your phone at once.\n", away)
	return 0
}

// RunBack is `blindpost back`.
func RunBack(_ context.Context, e cli.Env, args []string) int {
	c := newBack(e)
	if err := c.ParseFlags(args); err != nil {
		return c.Misuse(err)
	}
	if err := (override{Back: time.Now()}).write(Dir(c.State)); err != nil {
		return c.Fail(1, err)
	}
	fmt.Fprintln(e.Stdout, "You are back. Coding agents ring your phone only when you leave them waiting.")
	return 0
}
