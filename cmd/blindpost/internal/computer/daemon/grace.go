package daemon

import (
	"context"
	"errors"
	"net"
	"os"
	"time"
)

const (
	// replyGrace is how long after a call's deadline the background process has to say so.
	replyGrace = 5 * time.Second
	// graceStep is how often a caller checks during that time whether it was paused.
	graceStep = 250 * time.Millisecond
)

// graceReader reads the replies to a call, until [replyGrace] after they were due. A caller that wakes late begins
// that time anew, because whatever has paused it, such as a frozen container, has probably paused the process too.
type graceReader struct {
	ctx  context.Context
	conn net.Conn
	// wakeAt is the read deadline of conn.
	wakeAt, giveUpAt time.Time
}

// setDue says when the reply is due. The zero time means never.
func (r *graceReader) setDue(due time.Time) error {
	r.wakeAt = due
	r.giveUpAt = due.Add(replyGrace)
	return r.conn.SetReadDeadline(due)
}

func (r *graceReader) Read(p []byte) (int, error) {
	for {
		n, err := r.conn.Read(p)
		if !errors.Is(err, os.ErrDeadlineExceeded) || r.ctx.Err() != nil {
			return n, err
		}
		now := time.Now()
		if now.Sub(r.wakeAt) > graceStep {
			r.giveUpAt = now.Add(replyGrace)
		}
		if !now.Before(r.giveUpAt) {
			return n, err
		}
		r.wakeAt = now.Add(graceStep)
		if err := r.conn.SetReadDeadline(r.wakeAt); err != nil {
			return n, err
		}
	}
}
