//go:build unix

package run

import (
	"errors"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// closeIfReaderHasGone closes the job's pipe if the destination is a pipe without a reader, so that the job's first
// write fails.
func (o *output) closeIfReaderHasGone() {
	const noDescriptor = -1
	if o.pollReader(noDescriptor, 0) {
		o.closeJobPipe()
	}
}

// watchReader closes the job's pipe as soon as the destination's reader leaves. If run waited for one of its own
// writes to fail, the job's write would already have succeeded. stop reports whether the pipe was closed.
func (o *output) watchReader() (stop func() (closed bool)) {
	stopped, stopper, err := os.Pipe()
	if err != nil {
		return func() bool { return false } // a failed write still closes the pipe
	}
	result := make(chan bool, 1)
	go func() {
		defer stopped.Close()
		const noTimeout = -1
		hasGone := o.pollReader(int32(stopped.Fd()), noTimeout)
		if hasGone {
			o.closeJobPipe()
		}
		result <- hasGone
	}()
	return func() bool {
		stopper.Close()
		return <-result
	}
}

// pollReader reports whether the destination's reader has gone. It waits for that until the descriptor stop is
// readable, or for the timeout of poll(2).
func (o *output) pollReader(stop int32, timeout int) (hasGone bool) {
	file, ok := o.destination.(*os.File)
	if !ok || !isPipe(file) {
		return false
	}
	if runtime.GOOS != "linux" && stat(file).Mode()&os.ModeSocket != 0 {
		return false // these systems may report a hang-up when the peer has only stopped sending
	}
	descriptors := []unix.PollFd{
		{Fd: int32(file.Fd()), Events: unix.POLLHUP},
		{Fd: stop, Events: unix.POLLIN},
	}
	for {
		if _, err := unix.Poll(descriptors, timeout); !errors.Is(err, unix.EINTR) {
			return descriptors[0].Revents&(unix.POLLERR|unix.POLLHUP) != 0
		}
	}
}

// closeJobPipe closes the pipe, and notes whether bytes were left in it. While the job runs it reads only one of them,
// because draining the pipe would let a blocked write of the job succeed.
func (o *output) closeJobPipe() {
	most := 1
	if o.hasJobEnded.Load() {
		most = pipeCapacity
	}
	if n, _ := readWithoutWaiting(o.readEnd, make([]byte, most)); n > 0 {
		o.undelivered.Store(true)
		o.written.Add(int64(n))
	}
	o.closePipe()
}
