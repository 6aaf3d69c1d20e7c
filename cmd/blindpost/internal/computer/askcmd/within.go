package askcmd

import (
	"fmt"
	"time"

	"blindpost/internal/inbox"
	"blindpost/shared/settings"
)

// WithinFlag defines a flag for the delay of an alarm, which may be given in days.
func (c *Command) WithinFlag(within *time.Duration, name, usage string) {
	c.Func(name, usage, func(text string) error {
		d, err := settings.ParseDuration(text)
		if err != nil {
			return err
		}
		if d < inbox.MinWithin || d > inbox.MaxWithin {
			return fmt.Errorf("it must be from %s to %s", inbox.ShortDuration(inbox.MinWithin), inbox.ShortDuration(inbox.MaxWithin))
		}
		*within = d
		return nil
	})
}
