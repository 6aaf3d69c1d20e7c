package relay

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"blindpost/shared/gateway"
	"blindpost/shared/queue"
)

// Job runs a job. It is the queue.Handler of the relay. A job that ends with gateway.ErrNotOpen
// runs again, while it holds nothing.
func (r *Relay) Job(ctx context.Context, j queue.Job) error {
	err := gateway.UntilOpen(ctx, func() error { return r.runJob(ctx, j) })
	if errors.Is(err, gateway.ErrNotOpen) {
		j.At, j.Attempt = r.now().Add(openLater), 0
		return r.enqueue(ctx, j)
	}
	return err
}

func (r *Relay) runJob(ctx context.Context, j queue.Job) error {
	if name, _, ok := strings.Cut(j.Kind, "."); ok {
		if d := r.dialect(name); d != nil {
			return d.Job(ctx, j)
		}
		return fmt.Errorf("job of unknown kind %q", j.Kind)
	}
	var b jobBody
	if err := json.Unmarshal(j.Body, &b); err != nil {
		return fmt.Errorf("failed to decode a job of kind %q: %w", j.Kind, err)
	}
	// Where handlers share a process, a crash ends them all: no first attempt of this job
	// has died in the middle while the relay went on.
	again := r.distributed && j.Attempt > 1
	switch j.Kind {
	case JobPush:
		return r.push(ctx, b)
	case jobForget:
		return r.forgetAtService(ctx, b)
	case jobSilent:
		if r.distributed {
			return r.lookForSign(ctx, b)
		}
		return r.lookForAnswer(ctx, b)
	case jobLost:
		return r.leaveLost(ctx, b, again)
	case jobEnd:
		return r.endUnreported(ctx, b, j.Attempt, again)
	case jobSuspended:
		return r.closeSuspended(ctx, b.Group)
	case jobDrain:
		return r.drainOrClose(ctx, b, j.Attempt)
	default:
		return fmt.Errorf("job of unknown kind %q", j.Kind)
	}
}

// drainAttempts is the number of attempts to drain a connection after which it is closed:
// its peer will connect again.
const drainAttempts = 5

func (r *Relay) drainOrClose(ctx context.Context, b jobBody, attempt int) error {
	err := r.drain(ctx, b)
	if err == nil || attempt < drainAttempts || errors.Is(err, gateway.ErrNotOpen) {
		return err
	}
	r.log.ErrorContext(ctx, "failed to send a peer what waits for it, its connection is closed", "conn", b.Conn, "error", err)
	return r.Close(ctx, b.Conn, gateway.CloseInternal, "internal error")
}

func (r *Relay) drain(ctx context.Context, b jobBody) error {
	c, release, err := r.HoldConn(ctx, b.Conn)
	if err != nil {
		return err
	}
	defer release()
	if c == nil {
		return r.closeLate(ctx, b)
	}
	if k := r.keeper(c.Group); k != nil {
		c.DrainDue = b.Due
		return k.Drain(ctx, c)
	}
	return nil
}

// closeLate closes a connection without a record. Most often it has ended. But the job
// that ends a replaced connection can come before the end of its Connect; then it is
// closed here, once it is open. And a clock that was set forward may have made the record
// expire; then the peer must come back, because nobody else goes on for it.
func (r *Relay) closeLate(ctx context.Context, b jobBody) error {
	if !r.distributed || b.At.IsZero() {
		return r.CloseUnknown(ctx, b.Conn)
	}
	return r.CloseReplacedLate(ctx, &Conn{ID: b.Conn, Dialect: b.Dialect, At: b.At})
}
