package admin

import (
	"context"
	"errors"
	"fmt"
	"time"

	"blindpost/shared/relay/admin"
	"blindpost/shared/relay/admin/socket"
	"blindpost/shared/standalone"
	"blindpost/shared/table/bolt"
)

// adminCheck asks the relay, or reads its database if it is stopped.
func adminCheck(ctx context.Context, call adminCall) error {
	var c admin.Checked
	err := call.do(ctx, "check", &c)
	if errors.Is(err, socket.ErrNotRunning) && hasDatabase(call.folder) {
		c, err = standalone.CheckStopped(ctx, call.folder, time.Now)
	}
	if errors.Is(err, bolt.ErrInUse) {
		return fmt.Errorf("a process is using the database in %s, but does not answer: a relay is still starting, or its log says why it has no socket", call.folder)
	}
	if err == nil {
		err = report(call, c, printCheck)
	}
	if err == nil && len(c.Faults) > 0 {
		err = fmt.Errorf("found %d inconsistencies in the stored data: please report them", len(c.Faults))
	}
	return err
}

func printCheck(call adminCall, c admin.Checked) error {
	if c.Stopped {
		call.say("No relay is running: this is the database in %s.", call.folder)
	}
	for _, f := range c.Faults {
		call.say("%s", f)
	}
	call.say("%d items, %d faults", c.Items, len(c.Faults))
	return nil
}
