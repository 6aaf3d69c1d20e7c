package run

import (
	"context"
	"errors"
	"time"

	"blindpost/cmd/blindpost/internal/computer/daemon"
	"blindpost/internal/inbox"
)

// checkInTime bounds how long the command waits for its check-in, which the background process then takes over.
const checkInTime = 15 * time.Second

// checkExpect returns what is wrong with --expect. The program's name cannot name the alarm: two jobs of one program
// would then check in for each other.
func (c *command) checkExpect() error {
	switch {
	case c.expect == 0:
		return nil
	case c.title == "":
		return errors.New("--expect must have a --title, which names the alarm")
	}
	return daemon.CheckAlarmName(c.title)
}

// checkIn says that the job has started. The command runs also if that fails.
func (c *command) checkIn(ctx context.Context) {
	restore := keepDescriptors()
	defer restore()
	flags := c.Options()
	options := daemon.Options{Phones: flags.Phones, Warn: flags.Warn, Timeout: checkInTime}
	in := inbox.CheckIn{Name: c.title, Within: c.expect, Text: "The job has not started in time.", Source: c.source}
	if _, err := c.Client().CheckIn(ctx, in, options); err != nil {
		c.Note("warning: failed to check in: %v", err)
	}
}
