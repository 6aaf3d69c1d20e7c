package askcmd

import (
	"fmt"
	"time"

	"blindpost/internal/app/inbox"
	"blindpost/shared/settings"
)

// WithinFlag defines a flag for the delay of an alarm, which may be given in days.
func (c *Command) WithinFlag(within *time.Duration, name, usage string) {
	c.boundedDurationFlag(within, name, usage, inbox.MinWithin, inbox.MaxWithin)
}

// AlarmRepeatFlag defines --repeat with the bounds of an alarm.
func (c *Command) AlarmRepeatFlag(interval *time.Duration, usage string) {
	c.boundedDurationFlag(interval, "repeat", usage, inbox.MinAlarmRepeat, inbox.MaxRepeat)
}

func (c *Command) boundedDurationFlag(value *time.Duration, name, usage string, least, most time.Duration) {
	c.Func(name, usage, func(text string) error {
		d, err := settings.ParseDuration(text)
		if err != nil {
			return err
		}
		if d < least || d > most {
			return fmt.Errorf("it must be from %s to %s", inbox.ShortDuration(least), inbox.ShortDuration(most))
		}
		*value = d
		return nil
	})
}
