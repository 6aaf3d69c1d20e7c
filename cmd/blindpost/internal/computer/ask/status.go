package ask

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/escape"
	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/cmd/blindpost/internal/computer/askcmd"
	"blindpost/cmd/blindpost/internal/computer/daemon"
	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
	"blindpost/cmd/blindpost/internal/computer/hook"
	"blindpost/cmd/blindpost/internal/computer/presence"
	"blindpost/cmd/blindpost/internal/operator/localrelay"
	"blindpost/internal/app/inbox"
	"blindpost/shared/client/skald"
)

const statusAbout = `Check whether a request would ring: show the relay, the clock, the background process,
each phone, the outbox, the alarms and the installed hooks, with the next step for each
fault. It sends the phones only what is queued in the outbox.

Exit status: 0 a phone would ring or has the app open, 1 otherwise, 2 usage error.`

// The problems that only status names.
const (
	problemNoPhone     inbox.Problem = "no_phone"
	problemCheckFailed inbox.Problem = "check_failed"
	problemCertificate inbox.Problem = "relay_certificate"
	problemHookBroken  inbox.Problem = "hook_broken"
	problemHookSwitch  inbox.Problem = "hook_variable"
)

// notableOffset is how far a clock may be off before status calls it a problem.
const notableOffset = time.Hour

type statusCommand struct {
	*askcmd.Command
	json    bool
	timeout time.Duration
}

func newStatus(e cli.Env) *statusCommand {
	c := &statusCommand{Command: askcmd.New(e, "status", "[flags]", statusAbout)}
	c.BoolVar(&c.json, "json", false, "print the status as one line of JSON")
	c.DurationVar(&c.timeout, "timeout", 10*time.Second, "`time` to wait for the relay")
	return c
}

// StatusFlags are the flags of `blindpost status`.
func StatusFlags() *flag.FlagSet { return newStatus(cli.Env{}).FlagSet }

// statusReport is what --json prints.
type statusReport struct {
	Rings     bool   `json:"rings"`
	State     string `json:"state"`
	Relay     string `json:"relay,omitempty"`
	Connected bool   `json:"connected"`
	// ClockAhead is how far this computer's clock is ahead of the relay's, if the relay says.
	ClockAhead *int64              `json:"clock_ahead_seconds,omitempty"`
	Process    *processReport      `json:"background_process,omitempty"`
	Phones     []listedPhone       `json:"phones"`
	Outbox     *outboxReport       `json:"outbox,omitempty"`
	Alarms     []listedAlarm       `json:"alarms,omitempty"`
	Hooks      []hook.Installation `json:"hooks"`
	Presence   string              `json:"presence,omitempty"`
	Problems   []ipc.Warning       `json:"problems"`

	// admission says how to admit this computer, if the relay has refused it.
	admission string
	// relayErr is why the check of the relay has failed. It is nil if the relay was not tried.
	relayErr error
	// processUnknown says that Process is nil although a background process may run.
	processUnknown bool
}

type processReport struct {
	PID   int `json:"pid"`
	Calls int `json:"open_calls"`
}

// RunStatus is `blindpost status`.
func RunStatus(ctx context.Context, e cli.Env, args []string) int {
	c := newStatus(e)
	err := c.ParseFlags(args)
	if err == nil && c.timeout <= 0 {
		err = errors.New("--timeout must be positive")
	}
	if err != nil {
		return c.Misuse(err)
	}
	r := statusReport{State: c.State, Phones: []listedPhone{}, Problems: []ipc.Warning{},
		Hooks: append([]hook.Installation{}, hook.Installed(e)...), Presence: c.WithState(presence.Describe(c.State))}
	err = c.examine(ctx, &r)
	if errors.Is(err, ipc.ErrNotPaired) {
		r.Problems = append(r.Problems, ipc.Warning{Problem: problemNoPhone, Text: err.Error()})
	} else if err != nil {
		r.Problems = append(r.Problems, ipc.Warning{Problem: problemCheckFailed, Text: err.Error()})
	}
	if errors.Is(err, ipc.ErrNotAdmitted) {
		c.adviseAdmission(ctx, &r)
	}
	c.diagnoseOwnRelay(ctx, &r)
	for i, p := range r.Problems { // before those of the hooks, which have states of their own
		r.Problems[i].Text = c.WithState(p.Text)
	}
	for _, h := range r.Hooks {
		if h.IsBroken() {
			text := "the prompts of " + h.Agent + " do not reach the phone: " + h.Problem
			r.Problems = append(r.Problems, ipc.Warning{Problem: problemHookBroken, Text: text})
		}
	}
	if err := hook.CheckSwitch(e); err != nil {
		r.Problems = append(r.Problems, ipc.Warning{Problem: problemHookSwitch, Text: err.Error()})
	}
	if c.json {
		err = askcmd.PrintJSON(e.Stdout, r)
	} else {
		err = c.print(&r)
	}
	if err != nil {
		return c.Fail(1, err)
	}
	if !r.Rings {
		return 1
	}
	return 0
}

func (c *statusCommand) examine(ctx context.Context, r *statusReport) error {
	client := c.Client()
	place, err := client.Place()
	if err != nil {
		return err
	}
	settings, _ := place.Settings() // the call below says what is wrong with them
	r.State = place.String()
	r.Relay = settings.Relay
	defer func() { r.Problems = append(r.Problems, outstandingRemovals(c.Command, place)...) }()
	reply, unchecked, err := checkPhones(ctx, client, c.timeout)
	if process, err := client.Status(ctx, c.timeout); err == nil {
		r.Process = &processReport{PID: process.PID, Calls: process.Calls}
	} else {
		r.processUnknown = !errors.Is(err, daemon.ErrNotRunning)
	}
	r.Phones = listPhones(reply)
	r.addOutbox(reply)
	switch {
	case err != nil:
		return err
	case unchecked != nil:
		r.relayErr = unchecked
		return unchecked
	}
	r.assess(place, reply)
	r.addRelayFaults(client.CheckRelay(ctx, c.timeout))
	r.addAlarms(ctx, client, c.timeout)
	if len(r.Phones) == 0 {
		return client.NotPaired()
	}
	return nil
}

func (r *statusReport) addRelayFaults(check daemon.RelayCheck) {
	if check.CertificateFault != "" {
		r.Problems = append(r.Problems, ipc.Warning{Problem: problemCertificate,
			Text: "this computer is still connected, but a new connection fails, because " + check.CertificateFault})
	}
	if check.NotReady {
		r.Problems = append(r.Problems, ipc.Warning{Problem: localrelay.NotReady,
			Text: "the relay runs, but is not ready, as on a full disk: `blindpost admin overview` at the relay shows the cause"})
	}
}

// assess turns what the relay has said into problems, and decides whether anything rings.
func (r *statusReport) assess(place statefile.Place, reply daemon.Report) {
	add := func(w inbox.Warning, phone statefile.Phone) {
		r.Problems = append(r.Problems, ipc.Warning{Problem: w.Problem, Phone: phone.Name, Text: ipc.Describe(place, w, phone)})
	}
	check := reply.Check
	r.Connected = true
	if w, is := outdatedSecret(place, listPhones(reply)); is {
		r.Problems = append(r.Problems, w)
	}
	if check.ClockOffset != 0 {
		r.ClockAhead = new(int64(check.ClockOffset.Round(time.Second) / time.Second))
	}
	if check.ClockOffset.Abs() > notableOffset {
		add(inbox.Warning{Problem: inbox.ComputerClock, Offset: check.ClockOffset}, statefile.Phone{})
	}
	if check.Unsaved != "" {
		add(inbox.Warning{Problem: inbox.Unsaved, Reason: check.Unsaved}, statefile.Phone{})
	}
	for _, phone := range reply.Phones {
		p := stateOf(reply, phone)
		if p.Push != "" {
			add(inbox.Warning{Problem: p.Push, Reason: p.Reason}, phone)
		}
		// A wrong clock of this computer is also the cause of its distance from the phone's.
		if p.ClockOffset.Abs() > notableOffset && (p.ClockOffset+check.ClockOffset).Abs() > notableOffset {
			add(inbox.Warning{Problem: inbox.PhoneClock, Offset: p.ClockOffset}, phone)
		}
		fresh := max(p.ClockOffset.Abs(), check.ClockOffset.Abs()) < skald.Freshness
		if fresh && (p.Push == "" || p.Online) {
			r.Rings = true
		}
	}
}

func (c *statusCommand) print(r *statusReport) error {
	out := c.Env.Stdout
	var text strings.Builder
	row := func(name, format string, args ...any) {
		fmt.Fprintln(&text, terminal.Hang(out, fmt.Sprintf("%-20s", name), escape.Line(fmt.Sprintf(format, args...))))
	}
	row("State", "%s", r.State)
	if r.Relay != "" {
		row("Relay", "%s, %s", r.Relay, r.relayPhrase())
	}
	switch ahead := r.ClockAhead; {
	case ahead == nil:
	case *ahead > 2:
		row("Clock", "%v ahead of the relay's", time.Duration(*ahead)*time.Second)
	case *ahead < -2:
		row("Clock", "%v behind the relay's", time.Duration(-*ahead)*time.Second)
	default:
		row("Clock", "agrees with the relay's")
	}
	switch {
	case r.Process != nil:
		row("Background process", "process %d, %s", r.Process.PID, terminal.Plural(r.Process.Calls, "open call"))
	case r.processUnknown:
		row("Background process", "unknown, because the check has failed")
	default:
		row("Background process", "not running")
	}
	for _, p := range r.Phones {
		row("Phone", "%s: %s, last contact %s%s%s", p.Name, p.pushPhrase(), p.contactWords(), p.failureWords(), p.confirmationWords())
	}
	if r.Outbox != nil {
		row("Outbox", "%v%s", r.Outbox, r.outboxReason())
	}
	for _, a := range r.Alarms {
		row("Alarm", "%v", a)
	}
	for _, h := range r.Hooks {
		row("Hook", "%v", h)
	}
	if len(r.Hooks) == 0 {
		row("Hook", "%s", c.WithState("none; `blindpost hook install` sets up coding agents"))
	}
	if r.Presence != "" {
		row("Presence", "%s", r.Presence)
	}
	fmt.Fprintf(&text, "\n%s\n", r.verdict())
	for _, p := range r.Problems {
		first, rest, hasMore := strings.Cut(escape.Lines(p.Text), "\n")
		fmt.Fprintln(&text, terminal.Hang(out, "* ", first))
		if hasMore {
			fmt.Fprintln(&text, terminal.Fit(out, rest))
		}
	}
	text.WriteString(r.admission)
	_, err := io.WriteString(out, text.String())
	return err
}

func (r *statusReport) relayPhrase() string {
	switch {
	case r.Connected:
		return "connected"
	case errors.Is(r.relayErr, ipc.ErrRateLimited):
		return "refuses this computer"
	case errors.Is(r.relayErr, ipc.ErrUnavailable):
		return "failed to connect"
	case r.relayErr != nil:
		return "the check has failed"
	}
	return "not checked"
}

func (r *statusReport) verdict() string {
	pushed, unknown := false, false
	for _, p := range r.Phones {
		pushed = pushed || p.Push == pushWorks
		// After a failure the next push may well succeed.
		unknown = unknown || p.Push == string(inbox.PushUnknown) || p.Push == string(inbox.PushFailing)
	}
	// A push comes through the push service, but the phone needs the relay to fetch the request and to answer it.
	cutOff := r.has(problemCertificate) || r.has(localrelay.Unreachable)
	switch {
	case r.Rings && r.has(localrelay.NotReady):
		return "A request may not arrive, because the relay is not ready."
	case r.Rings && pushed && cutOff:
		return "A request would ring, but the phone may be unable to connect and answer."
	case r.Rings && pushed:
		return "A request would ring."
	case r.Rings:
		return "A request would arrive, but only while the app stays open."
	case unknown:
		return "It is not known whether a request would ring."
	}
	return "Nothing would ring."
}

func (r *statusReport) has(problem inbox.Problem) bool {
	return slices.ContainsFunc(r.Problems, func(w ipc.Warning) bool { return w.Problem == problem })
}
