package run

import (
	"context"
	"fmt"
	"os"

	"blindpost/cmd/blindpost/internal/computer/daemon"
	"blindpost/internal/app/inbox"
)

// With --repeat, the report of a failure rings again at an interval until somebody opens it, up to a limit. The job's
// next run ends these repeats, because its result supersedes the failure.

func repeatUsage() string {
	return fmt.Sprintf("`time` after which the report of a failure, or the alarm, rings again until it is opened, at most %d times", inbox.Repeats)
}

// checkRepeat returns what is wrong with --repeat.
func (c *command) checkRepeat() error {
	interval := c.Options().Repeat
	hasAlarm := c.expect != 0 || c.expectEnd != 0
	if hasAlarm && c.Given("repeat") && interval < inbox.MinAlarmRepeat {
		return fmt.Errorf("--repeat must be at least %s for the alarm of --expect or --expect-end", inbox.ShortDuration(inbox.MinAlarmRepeat))
	}
	return daemon.Options{Repeat: interval}.CheckForNotify()
}

// repeatGroup identifies the job, so that its next run ends the repeats of a failure. It is "" without --repeat.
func (c *command) repeatGroup() string {
	if c.Options().Repeat == 0 {
		return ""
	}
	if c.title != "" {
		return daemon.RepeatGroup("title", c.source, c.title)
	}
	directory, _ := os.Getwd() // without it the command line has to suffice
	return daemon.RepeatGroup(append([]string{"command", c.source, directory}, c.argv...)...)
}

// endRepeats ends the repeats of an earlier failure, after a success that is not reported.
func (c *command) endRepeats(ctx context.Context) {
	group := c.repeatGroup()
	if group == "" {
		return
	}
	if err := c.client.EndRepeats(ctx, group); err != nil {
		c.Note("warning: an earlier failure may go on ringing: %v", err)
	}
}
