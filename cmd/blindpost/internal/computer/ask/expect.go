package ask

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"
	"time"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/escape"
	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/cmd/blindpost/internal/computer/askcmd"
	"blindpost/cmd/blindpost/internal/computer/daemon"
	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/internal/app/inbox"
)

const expectAbout = `Check in: the phones ring, and show TEXT, unless NAME checks in again in time.
The relay keeps the alarm, so it rings even if this computer is dead. It rings
up to four minutes late, and only once without --repeat. The next check-in says
that NAME is back.

Exit status: 0 confirmed by the relay, 2 usage error, 4 failed, 130 interrupted.`

type expectCommand struct {
	*sender
	checkIn      inbox.CheckIn
	list, cancel bool
}

func newExpect(e cli.Env) *expectCommand {
	c := &expectCommand{sender: &sender{Command: askcmd.New(e, "expect", "NAME --within TIME [flags] [TEXT] | --list | --cancel NAME", expectAbout)}}
	c.Delivery = c.WaitFlags(time.Minute, "`time` to wait for a slow relay")
	c.WithinFlag(&c.checkIn.Within, "within", "`time` until the next check-in is overdue, such as 15m, 26h or 8d")
	c.AlarmRepeatFlag(&c.checkIn.Repeat, fmt.Sprintf("`time` after which each phone rings again until its app is opened, at most %d times", inbox.Repeats))
	c.SourceFlag(&c.checkIn.Source)
	c.BoolVar(&c.list, "list", false, "list the alarms of this computer")
	c.BoolVar(&c.cancel, "cancel", false, "delete the alarm NAME")
	c.BoolVar(&c.json, "json", false, "print the outcome as one line of JSON")
	return c
}

// ExpectFlags are the flags of `blindpost expect`.
func ExpectFlags() *flag.FlagSet { return newExpect(cli.Env{}).FlagSet }

// RunExpect is `blindpost expect`.
func RunExpect(ctx context.Context, e cli.Env, args []string) int {
	c := newExpect(e)
	if err := c.read(args); errors.Is(err, flag.ErrHelp) {
		return 0
	} else if err != nil {
		return c.misused(ctx, err)
	}
	run := c.sendCheckIn
	if c.list {
		run = c.printList
	} else if c.cancel {
		run = c.sendCancel
	}
	client := c.Client()
	if err := run(ctx, client); err != nil {
		return c.failed(failureStatus(ctx, err), err)
	}
	if c.list || c.cancel {
		c.warnOfOutdatedSecret(ctx, client)
	}
	return 0
}

// warnOfOutdatedSecret is for the calls that name no phone to the relay, and so do not learn that it was removed.
func (c *expectCommand) warnOfOutdatedSecret(ctx context.Context, client daemon.Client) {
	place, err := client.Place()
	if err != nil || !place.IsSecret() {
		return
	}
	report, err := client.Check(ctx, listWait)
	if err != nil {
		return // the call itself has succeeded
	}
	if w, is := outdatedSecret(place, listPhones(report)); is {
		c.Note("warning: %s", w.Text)
	}
}

func (c *expectCommand) read(args []string) error {
	words, literal, err := c.ParseSplit(args)
	if err := cmp.Or(err, c.Check()); err != nil {
		return err
	}
	if slices.Contains(words, "-") {
		return errors.New("expect does not read standard input, so the name and the text must be arguments")
	}
	words = append(words, literal...)
	manages := c.list || c.cancel
	switch {
	case c.list && (c.cancel || len(words) > 0):
		return errors.New("--list takes neither a name nor --cancel")
	case manages && slices.ContainsFunc([]string{"within", "repeat", "source", "phone"}, c.Given):
		return errors.New("--repeat, --within, --source and --phone are for a check-in, and not for --list or --cancel")
	case c.list:
		return nil
	case len(words) == 0:
		return errors.New("the name of the alarm is missing")
	case c.cancel && len(words) > 1:
		return errors.New("--cancel takes one name: put it in quotes")
	case len(words) > 2:
		return fmt.Errorf("expect takes a name and one text, not %d arguments: put the text in quotes", len(words))
	case !c.cancel && c.checkIn.Within == 0 && words[0] == "list":
		return errors.New("--list shows the alarms; a check-in needs --within, such as --within 15m")
	case !c.cancel && c.checkIn.Within == 0:
		return errors.New("--within is required: it says when the next check-in is overdue, such as --within 15m")
	}
	c.checkIn.Name = words[0]
	c.checkIn.Text = strings.Join(words[1:], "")
	return nil
}

// sendCheckIn prints nothing if all is well, because cron mails any output.
func (c *expectCommand) sendCheckIn(ctx context.Context, client daemon.Client) error {
	stored, err := client.CheckIn(ctx, c.checkIn, c.Options())
	if err != nil || !c.json {
		return err
	}
	status := "accepted"
	if stored.Silence.ID != 0 {
		status = "back"
	}
	return c.printOutcome(outcome{Status: status})
}

func (c *expectCommand) sendCancel(ctx context.Context, client daemon.Client) error {
	if err := client.CancelAlarm(ctx, c.checkIn.Name, c.Options()); err != nil || !c.json {
		return err
	}
	return c.printOutcome(outcome{Status: "cancelled"})
}

func (c *expectCommand) printList(ctx context.Context, client daemon.Client) error {
	stored, err := client.Alarms(ctx, c.Options())
	if err != nil {
		return err
	}
	all := listAlarms(stored)
	if c.json {
		return askcmd.PrintJSON(c.Env.Stdout, map[string]any{"alarms": all})
	}
	if len(all) == 0 {
		c.Note("this computer has no alarms")
	}
	for _, a := range all {
		if _, err := fmt.Fprintln(c.Env.Stdout, terminal.Fit(c.Env.Stdout, escape.Line(a.String()))); err != nil {
			return err
		}
	}
	return nil
}

// listedAlarm is an alarm in the output of expect and status.
type listedAlarm struct {
	Name      string    `json:"name"`
	Within    int64     `json:"within_seconds"`
	Repeat    int64     `json:"repeat_seconds,omitempty"`
	LastHeard time.Time `json:"last_heard"`
	Rung      bool      `json:"rung"`
	Phones    []string  `json:"phones"`
	// Overdue says that the time for the next check-in has passed, whether or not the alarm has rung yet.
	Overdue bool `json:"overdue,omitempty"`
	// Missed says why an alarm that has rung has reached nobody.
	Missed inbox.Miss `json:"missed,omitempty"`
}

func listAlarms(stored []ipc.Alarm) []listedAlarm {
	all := []listedAlarm{}
	for _, a := range stored {
		all = append(all, listedAlarm{
			Name:      strings.TrimSpace(a.Name),
			Within:    int64(a.Within / time.Second),
			Repeat:    int64(a.Repeat / time.Second),
			LastHeard: a.LastHeard.UTC().Round(time.Second),
			Rung:      a.Rung,
			Phones:    append([]string{}, a.PhoneNames...),
			Overdue:   a.Rung || time.Since(a.LastHeard) > a.Within,
			Missed:    a.Missed,
		})
	}
	return all
}

func (a listedAlarm) String() string {
	heard := a.Name + ": last heard " + localTime(a.LastHeard)
	repeats := ""
	if a.Repeat > 0 {
		repeats = ", with repeats every " + inbox.ShortDuration(time.Duration(a.Repeat)*time.Second)
	}
	switch {
	case a.Missed == inbox.MissNoPhone:
		return heard + ", is overdue and rings nobody: its phones were removed"
	case a.Missed == inbox.MissNoPush:
		return heard + ", is overdue and waits at the relay: its phones cannot ring, and have not opened the app"
	case a.Rung:
		return heard + ", has rung" + repeats
	case a.Overdue && len(a.Phones) == 0:
		return heard + ", is overdue and rings no phone"
	case a.Overdue:
		return heard + ", is overdue and is about to ring " + terminal.Enumerate(a.Phones, "and") + repeats
	case len(a.Phones) == 0:
		return heard + ", rings no phone"
	}
	within := inbox.ShortDuration(time.Duration(a.Within) * time.Second)
	return fmt.Sprintf("%s, rings %s after %s of silence%s", heard, terminal.Enumerate(a.Phones, "and"), within, repeats)
}

// The problems of alarms that status names.
const (
	problemSilent       inbox.Problem = "alarm_rung"
	problemCheckInWaits inbox.Problem = "check_in_waits"
	problemAlarmNoPhone inbox.Problem = "alarm_without_phone"
)

// addAlarms lists the alarms in the output of status.
func (r *statusReport) addAlarms(ctx context.Context, client daemon.Client, timeout time.Duration) {
	add := func(problem inbox.Problem, format string, args ...any) {
		r.Problems = append(r.Problems, ipc.Warning{Problem: problem, Text: fmt.Sprintf(format, args...)})
	}
	stored, err := client.Alarms(ctx, daemon.Options{Timeout: timeout})
	if err != nil && !errors.Is(err, ipc.ErrNoAlarms) {
		add(problemCheckFailed, "failed to list the alarms: %v", err)
	}
	r.Alarms = listAlarms(stored)
	remedy := "its next check-in reaches the current phones"
	if len(r.Phones) == 0 {
		remedy = "pair a phone"
	}
	for _, a := range r.Alarms {
		if a.Rung {
			add(problemSilent, "%q has been silent since %s: if it is no longer needed, delete it with `blindpost expect --cancel NAME`", a.Name, localTime(a.LastHeard))
		} else if len(a.Phones) == 0 {
			add(problemAlarmNoPhone, "the phones of the alarm %q were removed: %s", a.Name, remedy)
		}
	}
	if len(r.Alarms) == 0 {
		return
	}
	if w, isHere := client.SameComputerWarning(ctx); isHere {
		r.Problems = append(r.Problems, w)
	}
}
