package introduce

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/escape"
	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/cmd/blindpost/internal/computer/daemon"
)

// Options describe a run of the introducer.
type Options struct {
	Env     cli.Env
	Client  daemon.Client
	Targets []Target
	// Phones names the chosen phones. None means all.
	Phones []string
	// Replace names the phone that the newest of the chosen ones replaces on the hosts.
	Replace string
	// Yes admits hosts and replaces a phone without asking. It never decides whether a phone is new to a host.
	Yes bool

	// Confirm asks the user. Note prints a message that may quote foreign text.
	Confirm func(ctx context.Context, question string) bool
	Note    func(format string, args ...any)
	// HowToAdmit returns the commands that admit a computer at a relay.
	HowToAdmit func(relay, id string) string
}

// introducer is one run.
type introducer struct {
	Options
	id       string
	settings daemon.Settings
	// paired are all phones of this computer, and chosen those to introduce, the newest first.
	paired, chosen []daemon.Phone
	hosts          []*host
	pace           pace
}

// host is a target with what is known about it.
type host struct {
	Target
	daemon.Host
	id string
	// process is nil unless the host can take part.
	process *process
	// replaced is the phone that the user has agreed to remove.
	replaced              *daemon.HostPhone
	needsAdmission        bool
	hasFailed, hasChanged bool
}

// Run pairs the chosen phones with the targets, as far as that is missing. It goes on after a host has failed.
func Run(ctx context.Context, o Options) error {
	in := &introducer{Options: o}
	if err := in.prepare(ctx); err != nil {
		return err
	}
	defer in.close()
	in.connect(ctx)
	in.admit(ctx)
	if err := in.planReplacement(ctx); err != nil {
		return err
	}
	in.pairAll(ctx)
	if err := in.remember(); err != nil {
		in.Note("warning: failed to record the hosts, so a change of phones will not name them: %v", err)
	}
	var failed []string
	for _, h := range in.hosts {
		if h.hasChanged && h.Exposure != daemon.NeverExported {
			in.Note("%s %s: export again with %s, and give the job the new value.", h.title(), h.Exposure.Words(), h.advice("export"))
		}
		if h.hasFailed {
			failed = append(failed, h.title())
		}
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if len(failed) > 0 {
		return fmt.Errorf("it has failed for %s; running it again does only what is missing", terminal.Enumerate(failed, "and"))
	}
	return nil
}

func (in *introducer) prepare(ctx context.Context) error {
	place, err := in.Client.Place()
	if err != nil {
		return err
	}
	if exposure := place.Exposure(in.Env.Environ); exposure != daemon.NeverExported {
		return fmt.Errorf("this state %s, and whoever has the secret could answer for the phone: introduce from a computer's default state", exposure.Words())
	}
	in.paired, err = in.Client.Phones(ctx)
	if err != nil {
		return err
	}
	if err := in.choose(); err != nil {
		return err
	}
	in.settings, err = place.Settings()
	if err != nil {
		return err
	}
	in.id, err = place.ID(ctx)
	return err
}

func (in *introducer) choose() error {
	for _, name := range in.Phones {
		if !slices.ContainsFunc(in.paired, func(p daemon.Phone) bool { return p.Name == name }) {
			return fmt.Errorf("no phone is called %q: `blindpost phones` lists them", name)
		}
	}
	for _, p := range in.paired {
		if len(in.Phones) == 0 || slices.Contains(in.Phones, p.Name) {
			in.chosen = append(in.chosen, p)
		}
	}
	if len(in.chosen) == 0 {
		return daemon.ErrNotPaired
	}
	slices.SortStableFunc(in.chosen, func(a, b daemon.Phone) int { return b.PairedAt.Compare(a.PairedAt) })
	if slices.ContainsFunc(in.chosen[1:], func(p daemon.Phone) bool { return p.Name == in.Replace }) {
		return fmt.Errorf("%s is still paired with this computer, and is not its newest phone: name the new phone alone with --phone", in.Replace)
	}
	return nil
}

// relay is the address under which phones and other computers reach the relay.
func (in *introducer) relay() string { return cmp.Or(in.settings.PublicURL, in.settings.Relay) }

// title names the host in messages.
func (h *host) title() string {
	if h.isSSH {
		return h.label
	}
	return cmp.Or(h.name, h.label)
}

// ready returns the hosts that take part.
func (in *introducer) ready() []*host {
	return slices.DeleteFunc(slices.Clone(in.hosts), func(h *host) bool { return h.process == nil || h.needsAdmission })
}

func (in *introducer) fail(h *host, err error) {
	h.hasFailed = true
	if !errors.Is(err, context.Canceled) {
		in.Note("%s: %s", h.title(), terminal.SanitizeLine(err.Error()))
	}
}

// drop is fail for a host that can take no further part.
func (in *introducer) drop(h *host, err error) {
	in.fail(h, err)
	h.close()
}

func (h *host) close() {
	if h.process != nil {
		h.process.close()
		h.process = nil
	}
}

func (in *introducer) close() {
	var closing sync.WaitGroup
	for _, h := range in.hosts {
		closing.Go(h.close)
	}
	closing.Wait()
}

func (in *introducer) print(format string, args ...any) {
	fmt.Fprintln(in.Env.Stdout, escape.Line(fmt.Sprintf(format, args...)))
}

// agree shows a list and asks about it, unless --yes has answered.
func (in *introducer) agree(ctx context.Context, heading string, list []string, question string) bool {
	in.show(heading, list)
	return in.Yes || in.Confirm(ctx, question)
}

func (in *introducer) show(heading string, list []string) {
	in.print("%s", heading)
	for _, line := range list {
		in.print("  %s", strings.TrimSpace(line))
	}
}
