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

// pipeBuffer is how many bytes a pipe takes without a read. A job that writes no more cannot count on noticing that its
// reader fails.
const pipeBuffer = 64 << 10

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
	// written counts the bytes that the job has put into its pipe, as far as they were read from it.
	written     atomic.Int64
	hasJobEnded atomic.Bool
	// wasJobTold says that the pipe was closed before the job's end.
	wasJobTold atomic.Bool
}

// closePipe makes the job's further writes fail.
func (o *output) closePipe() {
	if !o.hasJobEnded.Load() {
		o.wasJobTold.Store(true)
	}
	o.readEnd.Close()
}

// hidesLoss reports whether the job has missed a failed write, only because run and its pipe have held the output.
func (o *output) hidesLoss() bool {
	return o.undelivered.Load() && o.written.Load() > pipeBuffer && !o.wasJobTold.Load()
}

// copy passes the output on until running ends, and returns an error if some was lost. A reader that leaves, as head
// does, is not an error.
func (o *output) copy(running context.Context) error {
	// If the destination has failed, closing the pipe tells the job so.
	defer o.closePipe()
	err := copyOutput(running, o, o.readEnd)
	if errors.Is(err, syscall.EPIPE) || errors.Is(err, os.ErrClosed) {
		return nil
	}
	return cmp.Or(err, o.lost)
}

// Write never fails for a terminal.
func (o *output) Write(p []byte) (int, error) {
	o.written.Add(int64(len(p)))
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
