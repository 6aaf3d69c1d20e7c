package ask

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"time"

	"blindpost/cmd/blindpost/internal/cli/escape"
	"blindpost/cmd/blindpost/internal/computer/askcmd"
	"blindpost/cmd/blindpost/internal/computer/introduce"
	"blindpost/internal/app/card"
)

// typedAheadWait lets a reader that has just started take the lines that were typed before its first question.
const typedAheadWait = 100 * time.Millisecond

// hostFlags are the flags with which `pair` and `phones remove` reach other computers.
type hostFlags struct {
	targets []introduce.Target
	phones  []string
	// isHost says that an introducer has started this command.
	isHost bool
}

// addTargets declares --ssh and --via.
func (h *hostFlags) addTargets(f *flag.FlagSet, sshUsage string) {
	target := func(t introduce.Target, err error) error {
		h.targets = append(h.targets, t)
		return err
	}
	f.Func("ssh", sshUsage, func(host string) error {
		if host == introduce.HostRole {
			h.isHost = true
			return nil
		}
		return target(introduce.SSH(host))
	})
	f.Func("via", "like --ssh, for the blindpost that this `command` runs, such as 'docker exec -i NAME blindpost' or 'blindpost pair --state ci.json'",
		func(line string) error { return target(introduce.Via(line)) })
}

// add declares the flags of `pair`.
func (h *hostFlags) add(f *flag.FlagSet) {
	h.addTargets(f, "pair this computer's phones with this `host`, through ssh; can be repeated")
	f.Func("phone", "with --ssh or --via: pair only the phone with this `name`; can be repeated", func(name string) error {
		h.phones = append(h.phones, name)
		return nil
	})
}

// checkHostFlags refuses the flags that the chosen role would ignore.
func (c *pairCommand) checkHostFlags() (err error) {
	allowed := []string{"state", "ssh", "via", "phone", "replace", "yes"}
	switch h := c.hosts; {
	case h.isHost && len(h.targets) > 0:
		return errors.New("--ssh must name a host")
	case h.isHost:
		allowed = []string{"state", "ssh", "computer"}
	case len(h.targets) > card.MaxComputers:
		return fmt.Errorf("one command takes at most %d hosts", card.MaxComputers)
	case len(h.targets) == 0 && len(h.phones) > 0:
		return errors.New("--phone requires --ssh or --via; --name names a new phone")
	case len(h.targets) == 0:
		return nil
	}
	c.Visit(func(f *flag.Flag) {
		if !slices.Contains(allowed, f.Name) {
			err = fmt.Errorf("--%s does not apply when one computer introduces another", f.Name)
		}
	})
	return err
}

// hostOptions returns the options that `pair` and `phones remove` have in common.
func hostOptions(c *askcmd.Command, targets []introduce.Target) introduce.Options {
	return introduce.Options{
		Env:         c.Env,
		Client:      c.Client(),
		Targets:     targets,
		Note:        c.Note,
		CommandLine: func(command string, args ...string) string { return commandLine(c, command, args...) },
	}
}

func (c *pairCommand) introduceHosts(ctx context.Context) error {
	o := hostOptions(c.Command, c.hosts.targets)
	o.Phones = c.hosts.phones
	o.Replace = c.replace
	o.Yes = c.yes
	o.Confirm = c.confirm
	o.HowToAdmit = howToAdmit
	return introduce.Pair(ctx, o)
}

// confirm begins to read the input only with the first question, because ssh may need the terminal until then.
func (c *pairCommand) confirm(ctx context.Context, question string) bool {
	if c.typed == nil {
		c.typed = readLines(ctx, c.Env.Stdin)
		time.Sleep(typedAheadWait)
	}
	for {
		asked := time.Now()
		c.screen.Print("%s: y or n?", escape.Line(question))
		text, more := dialogue{c.screen, c.typed}.answer(ctx, asked, "What was typed before the question does not count: y or n?")
		if !more && ctx.Err() == nil {
			c.screen.Warn("The input has ended without an answer.")
		}
		if !more || text == "n" || text == "no" {
			return false
		}
		if text == "y" || text == "yes" {
			return true
		}
	}
}
