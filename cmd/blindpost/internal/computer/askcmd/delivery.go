package askcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"blindpost/cmd/blindpost/internal/computer/daemon"
	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/internal/app/inbox"
)

// Delivery holds the flags that say whom a command reaches and how long it waits, and the warnings that it has met.
type Delivery struct {
	Warnings []ipc.Warning

	command *Command
	options daemon.Options
	// hasSaidPaced outlasts Warnings, which a command with many notifications empties for each.
	hasSaidPaced bool
}

// DeliveryFlags adds --phone, --timeout, --connect-timeout and --require-push.
func (c *Command) DeliveryFlags(timeout time.Duration, timeoutUsage string) *Delivery {
	d := c.WaitFlags(timeout, timeoutUsage)
	c.BoolVar(&d.options.RequirePush, "require-push", false, "fail if a phone is offline and cannot ring")
	return d
}

// WaitFlags is DeliveryFlags without --require-push.
func (c *Command) WaitFlags(timeout time.Duration, timeoutUsage string) *Delivery {
	d := &Delivery{command: c}
	o := &d.options
	o.Warn = d.Warn
	c.PhoneFlag(&o.Phones)
	c.DurationVar(&o.Timeout, "timeout", timeout, timeoutUsage)
	c.DurationVar(&o.ConnectTimeout, "connect-timeout", 0, "`time` to wait for the network (default: --timeout if it is given, otherwise 10s)")
	c.Lookup("connect-timeout").DefValue = ""
	return d
}

// QueueFlag adds --queue.
func (d *Delivery) QueueFlag() {
	d.command.BoolVar(&d.options.Queue, "queue", false, "keep the notification on this computer until the relay has it, for up to seven days, instead of waiting")
}

// AboutRepeats is the part of a command's help that says when the repeats of its notifications end.
const AboutRepeats = `With --repeat, this computer repeats a notification until one phone has opened it.
In CI or a container, the repeats stop when the job or container exits.`

// RepeatFlag adds --repeat.
func (d *Delivery) RepeatFlag() {
	usage := fmt.Sprintf("`time` after which it rings again until a phone has opened it, at most %d times", inbox.Repeats)
	d.command.DurationVar(&d.options.Repeat, "repeat", 0, usage)
	d.command.Lookup("repeat").DefValue = ""
}

// SuggestQueue names --queue in the error of a notification that the flag would have saved.
func SuggestQueue(err error, o daemon.Options) error {
	if errors.Is(err, ipc.ErrUnavailable) && !o.Queue && !o.RequirePush {
		return fmt.Errorf("%w; with --queue it would be kept, and sent when the relay is back", err)
	}
	return err
}

// FlushOutbox calls [daemon.Client.Flush], and warns of what is left.
func (c *Command) FlushOutbox(ctx context.Context, client daemon.Client, isDaily bool) {
	left, err := client.Flush(ctx, isDaily)
	switch {
	case err != nil:
		c.Note("warning: it is not known whether the relay has taken the queued notifications: %v", err)
	case left > 0:
		c.Note("warning: %v", daemon.UnsentError(left))
	}
}

// PhoneFlag adds --phone.
func (c *Command) PhoneFlag(names *[]string) {
	c.Func("phone", "`name` of a phone to reach instead of all; repeat it for several", func(name string) error {
		if strings.TrimSpace(name) == "" {
			return errors.New("it must not be empty") // an unset variable must not let every phone answer
		}
		*names = append(*names, name)
		return nil
	})
}

// Check returns what is wrong with the flags.
func (d *Delivery) Check() error {
	switch {
	case d.options.Timeout <= 0:
		return errors.New("--timeout must be positive")
	case d.options.ConnectTimeout <= 0 && d.command.Given("connect-timeout"):
		return errors.New("--connect-timeout must be positive")
	}
	return nil
}

// CheckForAnswer is Check for a command that waits for an answer.
func (d *Delivery) CheckForAnswer() error {
	if d.options.Timeout > daemon.MaxAnswerTime {
		return fmt.Errorf("--timeout must be at most %dd", daemon.MaxAnswerTime/(24*time.Hour))
	}
	return d.Check()
}

// Options returns what the flags say.
func (d *Delivery) Options() daemon.Options {
	o := d.options
	o.NeverQueue = !o.Queue && d.command.Given("queue")
	if d.command.Given("timeout") {
		o.ConnectTimeout = cmp.Or(o.ConnectTimeout, o.Timeout)
	} else {
		o.Timeout = 0 // the client's default, which for a notification covers all of --connect-timeout
	}
	return o
}

// Warn prints a warning, and keeps it for --json.
func (d *Delivery) Warn(w ipc.Warning) {
	if w.Problem == daemon.Encoding && slices.Contains(d.Warnings, w) {
		return // both the reader of a stream and the client have met it
	}
	d.Warnings = append(d.Warnings, w)
	if w.Problem == inbox.Paced {
		if d.hasSaidPaced {
			return // the warning may go into the log whose lines are being sent
		}
		d.hasSaidPaced = true
	}
	d.command.Note("warning: %s", w.Text)
}

// WarnEncoding warns that an input may have been decoded wrongly, unless the reason is empty. Package readable
// words the reasons.
func (d *Delivery) WarnEncoding(input, reason string) {
	if reason != "" {
		d.Warn(ipc.Warning{Problem: daemon.Encoding, Text: input + " " + reason})
	}
}
