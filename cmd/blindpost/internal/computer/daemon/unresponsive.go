package daemon

import (
	"errors"
	"fmt"
	"os"
	"syscall"

	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
)

// This file words the error for a background process that lives but answers nothing. Only the user ends it, because it
// may merely be paused. Its id comes from the socket, since an id in a file could by now be another process's.

const unknownPID = 0

// isBacklogFull reports whether a dial has failed because the listener has left too many connections waiting. Each
// command leaves one at a process that hangs, so a cron job fills the backlog within days.
func isBacklogFull(err error) bool { return errors.Is(err, syscall.EAGAIN) }

// unresponsive returns an [ErrUnresponsive] that names the process at the other end. The connection must be open.
func (c *connection) unresponsive() error {
	pid := unknownPID
	if raw, err := c.conn.SyscallConn(); err == nil {
		_ = raw.Control(func(socket uintptr) { pid = peerPID(socket) }) // after a failure the id stays unknown
	}
	return unresponsive(c.place, pid)
}

// unresponsive returns an [ErrUnresponsive] that says which process to end.
func unresponsive(p statefile.Place, pid int) error {
	// A sandbox that emulates the socket may answer with the caller's own id.
	if pid <= unknownPID || pid == os.Getpid() {
		return fmt.Errorf("%w: end the `blindpost daemon` process of %v, and try again; see %s", ErrUnresponsive, p, p.LogFile())
	}
	// A stopped process does not handle SIGTERM.
	return fmt.Errorf("%w: end process %d with `kill -9 %[2]d`, and try again; see %s", ErrUnresponsive, pid, p.LogFile())
}
