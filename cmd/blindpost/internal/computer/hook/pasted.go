package hook

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"blindpost/cmd/blindpost/internal/computer/agents"
	"blindpost/cmd/blindpost/internal/computer/askcmd"
	"blindpost/internal/app/card"
	"blindpost/internal/app/inbox"
)

// A pasted hook is one that the user has copied from `hook --print-config` into a coding agent's settings. Unlike the
// one that `hook install` writes, it has no --agent flag, handles only permission prompts, and ignores whether the user
// is at the computer.

// pasted serves a configuration from --print-config: each permission prompt rings at once.
func (c *command) pasted(ctx context.Context) error {
	deadline := time.Now().Add(c.wait)
	in, ok, err := c.read(ctx, c.Env.Stdin)
	if !ok {
		return err
	}
	if in.Event() != agents.PermissionRequest {
		return c.refuse(in.Event())
	}
	var terminal agents.Terminal
	if a, isKnown := agents.PastedCaller(in); isKnown {
		terminal.Headless = c.locate(a, in).Headless
	}
	if !c.isEnabled(terminal) {
		return nil
	}
	p := agents.ReadPasted(c.Env, in)
	if p.Card == nil {
		return c.leaveToTerminal(errors.Join(p.Why, c.notify(ctx, p, min(c.wait, noticeWait))))
	}
	outcome := inbox.Passed // the terminal or another hook may have been faster
	if p.Blocking && !isContested(p, agents.Terminal{}) {
		outcome = inbox.Taken
	}
	return c.leaveToTerminal(c.ask(ctx, p, deadline, pastedConnectWait, func(r card.Response) inbox.Outcome {
		if askcmd.PrintJSON(c.Env.Stdout, p.Answer(r).JSON) != nil {
			return inbox.Late
		}
		return outcome
	}))
}

// printPastedConfig is --print-config without install.
func (c *command) printPastedConfig() error {
	for _, name := range []string{"finished-after", "hold"} {
		if c.Given(name) {
			return fmt.Errorf("a hook for permission prompts alone has no --%s: use `hook install --print-config`", name)
		}
	}
	words, err := c.commandWords(c.givenState())
	if err != nil {
		return err
	}
	if c.headless == on {
		words = append(words, "--headless=on")
	}
	line, inPowerShell := pastedLine(words)
	entry := object{"type": "command", "command": line, "timeout": int((c.wait + margin).Seconds())}
	var places []string
	for _, a := range agents.All() {
		if a.Pasted != nil {
			places = append(places, a.Pasted.Where)
			addShell(entry, a, inPowerShell)
		}
	}
	c.Note("add this to %s; %s", strings.Join(places, ", or to "), c.WithState("`blindpost hook install` sets up more"))
	config := object{"hooks": object{agents.PermissionRequest: []object{{"hooks": []object{entry}}}}}
	_, err = c.Env.Stdout.Write(indented(agents.Encode(config), "  "))
	return err
}
