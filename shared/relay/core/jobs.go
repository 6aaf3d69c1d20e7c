package core

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"blindpost/internal/util/clock"
	"blindpost/shared/gateway"
	"blindpost/shared/queue"
)

// JobBody is the body of one kind of the core's jobs; see job_kinds.go. It is queued as JSON.
type JobBody interface {
	// Kind returns one of [JobKinds].
	Kind() string
}

// jobHandler decodes the body of a job, and runs it.
type jobHandler func(ctx context.Context, j queue.Job) error

// Jobs sends jobs to the queue, and runs those that the queue delivers.
type Jobs struct {
	env       *Env
	protocols *Protocols
	queue     queue.Queue
	handlers  map[string]jobHandler // not changed after the first event
}

// HandleJob registers run for the kind of job whose body is a B. attempt counts the deliveries of a job from 1.
func HandleJob[B JobBody](js *Jobs, run func(ctx context.Context, b B, attempt int) error) {
	var zero B
	js.handlers[zero.Kind()] = func(ctx context.Context, j queue.Job) error {
		var b B
		if err := json.Unmarshal(j.Body, &b); err != nil {
			return fmt.Errorf("decode job %q: %w", j.Kind, err)
		}
		return run(ctx, b, j.Attempt)
	}
}

// retryNotOpen is the delay before a job runs again if its connection was still not open.
const retryNotOpen = time.Second

// Run is the queue.Handler of the relay. A job may be for a connection whose Connect has not returned yet, and then
// returns gateway.ErrNotOpen. Run tries it again for a short while, with no lock held in between, and then queues
// it anew, so that the wait does not count as a failure.
func (js *Jobs) Run(ctx context.Context, j queue.Job) error {
	err := gateway.UntilOpen(ctx, func() error { return js.dispatch(ctx, j) })
	if errors.Is(err, gateway.ErrNotOpen) {
		j.At = js.env.Now().Add(retryNotOpen)
		j.Attempt = 0
		return js.enqueue(ctx, j)
	}
	return err
}

// dispatch gives a job of the kind "protocol.kind" to its protocol, and any other to its registered handler.
func (js *Jobs) dispatch(ctx context.Context, j queue.Job) error {
	if name, _, ok := strings.Cut(j.Kind, "."); ok {
		if d := js.protocols.named(name).Dialect; d != nil {
			return d.Job(ctx, j)
		}
	}
	handle := js.handlers[j.Kind]
	if handle == nil {
		return fmt.Errorf("job of unknown kind %q", j.Kind)
	}
	return handle(ctx, j)
}

// immediately is the time for a job that is to run without a delay.
var immediately time.Time

// Send queues one of the core's jobs, to run at the given time, or at once if that is zero.
func (js *Jobs) Send(ctx context.Context, b JobBody, at time.Time) error {
	return js.send(ctx, queue.Job{Kind: b.Kind(), At: at}, b)
}

// sendBehindFrames is Send for a job that runs after the frames of a connection that are already queued.
func (js *Jobs) sendBehindFrames(ctx context.Context, id gateway.Conn, b JobBody, at time.Time) error {
	return js.send(ctx, queue.Job{Kind: b.Kind(), Group: string(id), At: at}, b)
}

func (js *Jobs) send(ctx context.Context, j queue.Job, b JobBody) (err error) {
	if j.Body, err = json.Marshal(b); err != nil {
		return fmt.Errorf("encode job %q: %w", j.Kind, err)
	}
	return js.enqueue(ctx, j)
}

func (js *Jobs) enqueue(ctx context.Context, j queue.Job) error {
	if err := js.queue.Send(ctx, j); err != nil {
		return fmt.Errorf("send job %q: %w", j.Kind, err)
	}
	return nil
}

// Schedule queues a job of protocol d, to run at the given time.
func (js *Jobs) Schedule(ctx context.Context, d interface{ Name() string }, kind string, body []byte, at time.Time) error {
	return js.enqueue(ctx, queue.Job{Kind: d.Name() + "." + kind, Body: body, At: at})
}

// ScheduleDrain has the message store drain a connection at a time, or at once if that is zero. On Lambda the job shares
// the queue of the connection's frames, so it runs before the frames that arrive after that time. c needs only its
// ID, and also Dialect and At if its Connect may not have returned yet.
func (js *Jobs) ScheduleDrain(ctx context.Context, c *Conn, at time.Time) error {
	b := drainBody{Conn: c.ID, Dialect: c.Dialect, At: c.At}
	if !at.IsZero() {
		b.Due = at.UnixMilli()
	}
	return js.sendBehindFrames(ctx, c.ID, b, at)
}

// endAfter is how long a front has to report a Disconnect before a job ends the connection.
const endAfter = time.Second

// scheduleEnd sends a job that ends a connection, unless a Disconnect does so first.
func (js *Jobs) scheduleEnd(ctx context.Context, id gateway.Conn) error {
	return js.scheduleEndSince(ctx, id, js.env.Now())
}

// scheduleEndSince is scheduleEnd for a Disconnect that has been expected since an earlier time.
func (js *Jobs) scheduleEndSince(ctx context.Context, id gateway.Conn, since time.Time) error {
	now := js.env.Now()
	at := clock.Bounded(since, now, 0).Add(endAfter)
	if !at.After(now) {
		at = immediately // a queue orders a group by due time, so a time in the past could overtake waiting frames
	}
	return js.sendBehindFrames(ctx, id, endBody{Conn: id}, at)
}
