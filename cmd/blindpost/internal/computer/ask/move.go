package ask

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"strings"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/dial"
	"blindpost/cmd/blindpost/internal/cli/escape"
	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/cmd/blindpost/internal/computer/askcmd"
	"blindpost/cmd/blindpost/internal/computer/daemon"
)

const moveAbout = `Give this computer its relay's new address, or another relay. It keeps its identity and its
phones, and changes nothing unless the new address answers. A phone keeps the address that it
was paired with, so this says which phones have to pair again. When you switch relays, it
lists your alarms and cancels them on the old relay.`

type moveCommand struct {
	relayCommand
	removePhones bool
}

func newMove(e cli.Env) *moveCommand {
	c := &moveCommand{Command: askcmd.New(e, "move", "--relay URL [flags]", moveAbout)}
	c.addFlags("new `url` of the relay")
	c.BoolVar(&c.removePhones, "remove-phones", false, "remove all phones once the new address answers")
	return c
}

// MoveFlags are the flags of `blindpost move`.
func MoveFlags() *flag.FlagSet { return newMove(cli.Env{}).FlagSet }

// RunMove is `blindpost move`.
func RunMove(ctx context.Context, e cli.Env, args []string) int {
	c := newMove(e)
	if err := c.ParseFlags(args); err != nil {
		return c.Misuse(err)
	}
	if c.flags.Relay == "" {
		return c.Misuse(errors.New("--relay is required: it names the new address"))
	}
	if err := c.checkFlags(); err != nil {
		return c.Misuse(err)
	}
	c.screen = terminal.NewScreen(e, "")
	if err := c.move(ctx); err != nil {
		return c.fail(ctx, err)
	}
	return 0
}

func (c *moveCommand) move(ctx context.Context) error {
	client := c.Client()
	place, err := client.Place()
	if err != nil {
		return err
	}
	old, err := place.Settings()
	if err != nil {
		return err
	}
	next, err := c.settings(old)
	if err != nil {
		return err
	}
	moved, err := client.Move(ctx, next)
	if err != nil {
		c.reportAlarms(daemon.MovedAlarms{Cancelled: moved.Alarms.Cancelled}, old.Relay)
		return fmt.Errorf("nothing was moved: %w", err)
	}
	c.say("This computer now uses %s.", next.Relay)
	c.reportAlarms(moved.Alarms, old.Relay)
	if !c.removePhones {
		c.reportPhones(moved.Report, cmp.Or(old.PublicURL, old.Relay), cmp.Or(next.PublicURL, next.Relay))
		return nil
	}
	for _, phone := range moved.Phones {
		if _, err := client.Remove(ctx, phone.Name); err != nil {
			return err
		}
		c.say("Removed %s.", phone.Name)
	}
	return nil
}

// reportAlarms says what has become of each alarm.
func (c *moveCommand) reportAlarms(a daemon.MovedAlarms, oldRelay string) {
	list := func(format string, names []string, args ...any) {
		var quoted []string
		for _, name := range names {
			quoted = append(quoted, `"`+name+`"`)
		}
		if len(names) > 0 {
			c.say(format+": %s.", append(args, strings.Join(quoted, ", "))...)
		}
	}
	list("These alarms are set at the new address", a.Kept)
	list("These alarms are not set at the new relay until their next check-in", a.Missing)
	list("These alarms are cancelled at the old relay", a.Cancelled)
	list("These alarms may still be set at the old relay, and then ring falsely (%v)", a.Left, a.Err)
	if a.Err != nil && len(a.Left) == 0 {
		c.say("%s has not listed its alarms (%v). If that is another relay and runs again, any alarm there rings falsely.", oldRelay, a.Err)
	}
}

// reportPhones says which phones have to pair again. before and after are the relay's addresses for phones.
func (c *moveCommand) reportPhones(report daemon.Report, before, after string) {
	var known []string
	for _, phone := range report.Phones {
		if state := stateOf(report, phone); state.Online || !state.LastContact.IsZero() {
			known = append(known, phone.Name)
			continue
		}
		c.say("%s has never connected to this relay, and has to pair again:", phone.Name)
		c.screen.Print("    %s", escape.Line(c.commandLine("pair", "--replace", phone.Name)))
	}
	switch {
	case len(known) == 0:
	case dial.SameRelay(before, after):
		c.say("The address for phones is the same, so these need not pair again: %s.", strings.Join(known, ", "))
	default:
		c.say("These phones keep using the address that they were paired with: %s. They work as long as %s leads to this relay. After that, each has to pair again:",
			strings.Join(known, ", "), before)
		c.screen.Print("    %s", escape.Line(c.commandLine("pair")))
	}
}

func (c *moveCommand) say(format string, args ...any) {
	c.screen.Print("%s", c.screen.Fit(escape.Line(fmt.Sprintf(format, args...))))
}
