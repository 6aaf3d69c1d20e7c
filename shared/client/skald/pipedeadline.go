package skald

import (
	"context"
	"fmt"
	"math"
	"os"
	"time"
)

// SetDeadline is SetReadDeadline and SetWriteDeadline.
func (p *Pipe) SetDeadline(t time.Time) error {
	if err := p.SetReadDeadline(t); err != nil {
		return err
	}
	return p.SetWriteDeadline(t)
}

// SetReadDeadline bounds Read, including a call that is already blocked; a zero t means no bound.
// Unlike with a net.Conn, a deadline that has passed ends the pipe: from then on Read fails with
// [os.ErrDeadlineExceeded], and no later deadline helps, because half a message cannot be undone.
func (p *Pipe) SetReadDeadline(t time.Time) error { return p.readBy.set(t) }

// SetWriteDeadline does for Write and Close what SetReadDeadline does for Read.
func (p *Pipe) SetWriteDeadline(t time.Time) error { return p.writeBy.set(t) }

// deadline ends its context once it has passed.
type deadline struct {
	ctx    context.Context
	cancel context.CancelCauseFunc
	timer  *time.Timer
}

func newDeadline() *deadline {
	d := &deadline{}
	d.ctx, d.cancel = context.WithCancelCause(context.Background())
	d.timer = time.AfterFunc(math.MaxInt64, d.pass)
	d.timer.Stop()
	return d
}

func (d *deadline) pass() { d.cancel(os.ErrDeadlineExceeded) }

func (d *deadline) set(t time.Time) error {
	d.timer.Stop()
	left := time.Until(t)
	switch {
	case d.ctx.Err() != nil:
		return fmt.Errorf("failed to set a deadline of a pipe: %w", context.Cause(d.ctx))
	case t.IsZero():
	case left > 0:
		d.timer.Reset(left)
	default:
		d.pass()
	}
	return nil
}

// cause is why a call has failed: the deadline, or else err.
func (d *deadline) cause(err error) error {
	if d.ctx.Err() != nil {
		return context.Cause(d.ctx)
	}
	return err
}
