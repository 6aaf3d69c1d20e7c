package run

import (
	"context"
	"errors"
	"time"

	"blindpost/cmd/blindpost/internal/computer/daemon"
	"blindpost/internal/app/inbox"
)

// This file implements --expect and --expect-end, which are a dead man's switch. The relay keeps an alarm that rings
// the phones when its time runs out, and each check-in restarts that time. --expect checks in when the job starts, and
// --expect-end when it ends.

// checkInTime bounds how long the command waits for its check-in, which the background process then takes over.
const checkInTime = 15 * time.Second

// checkExpect returns what is wrong with --expect and --expect-end. The program's name cannot name the alarm: two jobs
// of one program would then check in for each other.
func (c *command) checkExpect() error {
	switch {
	case c.expect == 0 && c.expectEnd == 0:
		return nil
	case c.expect != 0 && c.expectEnd != 0:
		return errors.New("--expect must not be combined with --expect-end, which also notices a job that does not start")
	case c.title == "" && c.expect != 0:
		return errors.New("--expect requires --title, which names the alarm")
	case c.title == "":
		return errors.New("--expect-end requires --title, which names the alarm")
	}
	return daemon.CheckAlarmName(c.title)
}

// expectAtStart checks in for --expect. For --expect-end it only creates the alarm if there is none yet, so that a
// first run that hangs is noticed too. The job runs even if this fails.
func (c *command) expectAtStart(ctx context.Context) {
	if c.expect == 0 && c.expectEnd == 0 {
		return
	}
	restore := keepDescriptors()
	defer restore()
	if c.expect != 0 {
		c.checkIn(ctx)
	} else if err := c.client.EnsureAlarm(ctx, c.alarm(), c.alarmOptions()); err != nil {
		c.Note("warning: failed to set the alarm: %v", err)
	}
}

func (c *command) expectAtEnd(ctx context.Context) {
	if c.expectEnd != 0 {
		c.checkIn(ctx)
	}
}

func (c *command) checkIn(ctx context.Context) {
	if _, err := c.client.CheckIn(ctx, c.alarm(), c.alarmOptions()); err != nil {
		c.Note("warning: failed to check in: %v", err)
	}
}

func (c *command) alarm() inbox.CheckIn {
	in := inbox.CheckIn{Name: c.title, Source: c.source, Repeat: c.Options().Repeat}
	if c.expect != 0 {
		in.Within = c.expect
		in.Text = "The job has not started in time."
	} else {
		in.Within = c.expectEnd
		in.Text = "No run of the job has ended in time."
	}
	return in
}

func (c *command) alarmOptions() daemon.Options {
	flags := c.Options()
	return daemon.Options{Phones: flags.Phones, Warn: flags.Warn, Timeout: checkInTime}
}
