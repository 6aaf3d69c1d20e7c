//go:build unix

package run

import (
	"io"
	"os"
	"os/exec"
	"syscall"
	"time"
)

// sentinel is an idle cat in our process group. A process cannot tell whether a signal was sent to it alone, but
// one that has also ended the sentinel was sent to the whole group. It is nil if it could not be started.
type sentinel struct {
	cmd *exec.Cmd
	// input is also closed if this process is killed, so that no sentinel is left behind.
	input io.Closer
	ended chan time.Time
}

func startSentinel() *sentinel {
	cmd, err := catScript(`trap '' QUIT ABRT; exec "$0"`) // these two would dump its core
	if err != nil {
		return nil
	}
	input, err := cmd.StdinPipe()
	if err != nil || cmd.Start() != nil {
		return nil
	}
	s := &sentinel{cmd: cmd, input: input, ended: make(chan time.Time, 1)}
	go func() {
		_ = cmd.Wait() // ProcessState says it
		s.ended <- time.Now()
	}()
	return s
}

// stop ends the sentinel without hiding a signal that is pending for it, and returns the time of its end.
func (s *sentinel) stop() time.Time {
	if s == nil {
		return time.Time{}
	}
	s.input.Close()
	_ = s.cmd.Process.Signal(syscall.SIGCONT) // it may have been stopped with its group, or have ended
	return <-s.ended
}

// signalNear stops the sentinel, and returns the signal that it has received at about that time, if any. That is not
// known if it had ended earlier, as after `killall cat`.
func (s *sentinel) signalNear(at time.Time) (_ os.Signal, isKnown bool) {
	endedAt := s.stop()
	if at.Sub(endedAt) > time.Second || s.cmd.ProcessState == nil {
		return nil, false
	}
	if status, ok := s.cmd.ProcessState.Sys().(syscall.WaitStatus); ok && status.Signaled() {
		return status.Signal(), true
	}
	return nil, true
}
