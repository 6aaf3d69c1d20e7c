package agentknock

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"blindpost/shared/internal/core"
	"blindpost/shared/queue"
)

// Kinds of jobs that only earlier releases send. They can still be in a queue after an upgrade,
// and each is turned into the job of the core that replaced it.
const (
	jobWake  = "wake"
	jobDrain = "drain"
)

// wakeJob asks for a push. Unlike wake it returns a failure, so that the queue tries again.
func (d *Dialect) wakeJob(ctx context.Context, b jobBody) error {
	m, err := d.store.loadDevice(ctx, b.keys())
	if err != nil || m == nil || m.Token == "" {
		return err
	}
	return d.deps.Waker.PushPaced(ctx, m)
}

// drainJob schedules the delivery of the backlog to a device's connection.
func (d *Dialect) drainJob(ctx context.Context, j queue.Job, b jobBody) error {
	var opened struct {
		At time.Time `json:"a"`
	}
	if err := json.Unmarshal(j.Body, &opened); err != nil {
		return fmt.Errorf("malformed job of kind %q", j.Kind)
	}
	return d.deps.Jobs.ScheduleDrain(ctx, &core.Conn{ID: b.Conn, Dialect: name, At: opened.At}, time.Time{})
}
