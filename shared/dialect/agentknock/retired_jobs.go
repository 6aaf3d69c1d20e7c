package agentknock

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"blindpost/shared/queue"
	"blindpost/shared/relay/core"
)

// Kinds of jobs that only earlier releases send. They can still be in a queue after an upgrade,
// and each is turned into the job of the core that replaced it.
const (
	jobWake  = "wake"
	jobDrain = "drain"
)

// wakeJob asks for a push, unless the device was deleted.
func (d *Dialect) wakeJob(ctx context.Context, b jobBody) error {
	m, err := d.store.loadDevice(ctx, b.keys())
	if err != nil || m == nil {
		return err
	}
	return d.outbox.wake(ctx, m)
}

// drainJob has the backlog delivered to a device's connection at once. It passes on when the connection was made,
// because its Connect may not have returned yet.
func (d *Dialect) drainJob(ctx context.Context, j queue.Job, b jobBody) error {
	var opened struct {
		At time.Time `json:"a"`
	}
	if err := json.Unmarshal(j.Body, &opened); err != nil {
		return fmt.Errorf("malformed job of kind %q", j.Kind)
	}
	return d.deps.Jobs.ScheduleDrain(ctx, &core.Conn{ID: b.Conn, Dialect: name, At: opened.At}, time.Time{})
}
