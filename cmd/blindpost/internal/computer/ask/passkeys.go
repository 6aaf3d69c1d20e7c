package ask

import (
	"context"
	"fmt"
	"time"

	"blindpost/cmd/blindpost/internal/cli/escape"
	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/cmd/blindpost/internal/computer/askcmd"
	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
)

// listedPasskey is a passkey in the output of --json.
type listedPasskey struct {
	Origin  string    `json:"origin"`
	AddedAt time.Time `json:"added_at"`
}

func listPasskey(p *statefile.Passkey) *listedPasskey {
	if p == nil {
		return nil
	}
	return &listedPasskey{Origin: p.Origin, AddedAt: p.AddedAt}
}

func (p listedPhone) passkeyWords() string {
	if p.Passkey == nil {
		return "none"
	}
	return localTime(p.Passkey.AddedAt)
}

// addPasskey has no way to skip the comparison, because that is what keeps a copy of the phone from enrolling.
func (c *phonesCommand) addPasskey(ctx context.Context, name string) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	env := c.Env
	if c.json {
		env.Stdout = env.Stderr // standard output has only the result
	}
	d := dialogue{screen: terminal.NewScreen(env, ""), typed: readLines(ctx, c.Env.Stdin)}
	shownName := escape.Line(name)
	asked := func() { d.screen.Note("Open the app on %s, and tap \"Add passkey\".", shownName) }
	warn := func(w ipc.Warning) { c.Note("warning: %s", w.Text) }
	err := c.Client().AddPasskey(ctx, name, warn, asked, func(ctx context.Context, e ipc.Enrolment) bool {
		if e.Replaces {
			d.screen.Warn("This replaces the passkey that %s has now.", shownName)
		}
		intro := fmt.Sprintf("%s has made a passkey for %s.", shownName, escape.Line(e.Origin))
		return d.compareDigits(ctx, intro, e.Digits, "The input has ended without an answer.")
	})
	switch {
	case err != nil:
		return err
	case c.json:
		return askcmd.PrintJSON(c.Env.Stdout, map[string]string{"passkey_added": name})
	}
	d.screen.Print("Added the passkey of %s. Requests with --verify need it.", shownName)
	return nil
}

func (c *phonesCommand) removePasskey(ctx context.Context, name string) error {
	err := c.Client().RemovePasskey(ctx, name)
	switch {
	case err != nil:
		return err
	case c.json:
		return askcmd.PrintJSON(c.Env.Stdout, map[string]string{"passkey_removed": name})
	}
	fmt.Fprintf(c.Env.Stdout, "Removed the passkey of %s.\n", escape.Line(name))
	return nil
}
