package admin

import (
	"context"
	"fmt"
	"slices"
	"time"

	"blindpost/shared/base/backoff"
	"blindpost/shared/internal/core"
	"blindpost/shared/relay/mailbox"
	"blindpost/shared/table"
)

// Checked is the answer of Check.
type Checked struct {
	Items  int      `json:"items"`
	Faults []string `json:"faults"` // a sentence each; none if all agrees
	// Stopped says that the database was read without a relay.
	Stopped bool `json:"stopped,omitempty"`
}

const (
	// checkLooks is how often Check looks before it says that something is wrong, and checkPause
	// how long it waits in between: handlers are at work meanwhile.
	checkLooks = 4
	checkPause = time.Second
)

// Check looks whether what is stored agrees, and writes nothing. What is wrong only for a moment is
// not wrong: the records of connections are in a table of their own, and are read a moment later.
func (a *Admin) Check(ctx context.Context) (Checked, error) {
	if a.Snapshot == nil {
		return Checked{}, fmt.Errorf("the items cannot be read all at once: %w", core.ErrCannot)
	}
	c := Checked{Stopped: a.Stopped}
	for look := range checkLooks {
		if look > 0 {
			if err := backoff.Sleep(ctx, checkPause); err != nil {
				return c, err
			}
		}
		items, faults, err := a.checkOnce(ctx)
		if err != nil {
			return c, err
		}
		if look > 0 {
			faults = slices.DeleteFunc(faults, func(f string) bool { return !slices.Contains(c.Faults, f) })
		}
		if c.Items, c.Faults = items, faults; len(faults) == 0 || a.Stopped {
			break
		}
	}
	return c, nil
}

func (a *Admin) checkOnce(ctx context.Context) (int, []string, error) {
	items, c := 0, mailbox.NewCheck()
	var parts []core.Checker
	for _, d := range a.relay().Protocols.AllOperated() {
		if d, ok := d.(core.Checked); ok {
			parts = append(parts, d.NewChecker())
		}
	}
	err := a.Snapshot(ctx, func(it table.Item) error {
		items++
		c.Visit(it)
		for _, p := range parts {
			p.Visit(it)
		}
		return nil
	})
	for _, p := range parts {
		p.Finish(c.Check)
	}
	return items, append([]string{}, c.Faults(false, !a.Stopped)...), err
}
