package run

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"sync/atomic"
	"syscall"
	"time"
)

// retryPause is the wait for a non-blocking destination that has no room.
const retryPause = 5 * time.Millisecond

// output passes what the job writes into one pipe on to its destination, and records it for the report.
type output struct {
	readEnd, writeEnd   *os.File
	destination, record io.Writer
	// isTerminal says that the destination takes messages and not the job's data, so the job goes on if it fails.
	isTerminal bool
	// lost is the first error of a terminal.
	lost error
	// undelivered says that the destination is a pipe whose reader left before it had been sent everything.
	undelivered atomic.Bool
}

// copy passes the output on until running ends, and returns an error if some was lost. A reader that leaves, as head
// does, is not an error.
func (o *output) copy(running context.Context) error {
	// If the destination has failed, closing the pipe tells the job so.
	defer o.readEnd.Close()
	err := copyOutput(running, o, o.readEnd)
	if errors.Is(err, syscall.EPIPE) || errors.Is(err, os.ErrClosed) {
		return nil
	}
	return cmp.Or(err, o.lost)
}

// Write never fails for a terminal.
func (o *output) Write(p []byte) (int, error) {
	_, _ = o.record.Write(p) // it writes to memory
	written, err := o.destination.Write(p)
	// A job that makes its standard input non-blocking does the same to our side of its terminal.
	for errors.Is(err, syscall.EAGAIN) {
		time.Sleep(retryPause)
		var n int
		n, err = o.destination.Write(p[written:])
		written += n
	}
	if o.isTerminal {
		o.lost = cmp.Or(o.lost, err)
		return len(p), nil
	}
	if err != nil && isPipe(o.destination) {
		o.undelivered.Store(true)
	}
	return written, err
}
