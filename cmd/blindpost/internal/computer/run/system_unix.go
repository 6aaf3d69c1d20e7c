//go:build unix

package run

import (
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"blindpost/cmd/blindpost/internal/computer/daemon"
)

// keepDescriptors returns a function that lets the command inherit the descriptors that this process has inherited,
// such as that of <(...). Starting the background process marks them all as close-on-exec.
func keepDescriptors() (restore func()) {
	var inherited []uintptr
	open, _ := os.ReadDir("/dev/fd")
	for _, entry := range open {
		if fd, err := strconv.Atoi(entry.Name()); err == nil {
			if flags, err := unix.FcntlInt(uintptr(fd), unix.F_GETFD, 0); err == nil && flags&unix.FD_CLOEXEC == 0 {
				inherited = append(inherited, uintptr(fd))
			}
		}
	}
	return func() {
		for _, fd := range inherited {
			_, _ = unix.FcntlInt(fd, unix.F_SETFD, 0) // it is still open
		}
	}
}

// copyOutput copies a pipe to an output. running ends with the command.
func copyOutput(running context.Context, to *output, pipe *os.File) error {
	stop := context.AfterFunc(running, func() { _ = pipe.SetReadDeadline(time.Now().Add(lastOutputWait)) })
	defer stop()
	stopWatching := to.watchReader()
	_, err := io.Copy(to, pipe)
	if closed := stopWatching(); closed {
		return nil
	}
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		return err
	}
	if err := pipe.SetReadDeadline(time.Time{}); err != nil {
		return err
	}
	if done, err := finishCopy(to, pipe); done || err != nil {
		return err
	}
	_, err = io.Copy(to, pipe)
	return err
}

// pipeCapacity is the most that a command can have left in a pipe, in bytes.
const pipeCapacity = 1 << 20

// finishCopy copies what the ended command has left in its pipe. If it has started a process that still holds the
// pipe, cat takes over: waiting would never end, and closing the pipe would kill that process. It reports false
// if there is no cat.
func finishCopy(to *output, pipe *os.File) (done bool, _ error) {
	buffer := make([]byte, 64<<10)
	for copied := 0; copied <= pipeCapacity; {
		n, err := readWithoutWaiting(pipe, buffer)
		if errors.Is(err, unix.EAGAIN) {
			break
		}
		if n <= 0 {
			return true, err
		}
		if _, err := to.Write(buffer[:n]); err != nil {
			return true, err
		}
		copied += n
	}
	return startCat(to, pipe) == nil, nil
}

// readWithoutWaiting returns EAGAIN if the pipe is empty and still has a writer.
func readWithoutWaiting(pipe *os.File, buffer []byte) (n int, err error) {
	raw, err := pipe.SyscallConn()
	if err != nil {
		return 0, err
	}
	if failed := raw.Control(func(fd uintptr) { n, err = unix.Read(int(fd), buffer) }); failed != nil {
		return 0, failed
	}
	return n, err
}

// startCat starts a process that copies the rest of a pipe, also after this process has ended.
func startCat(to *output, pipe *os.File) error {
	script := `exec "$0"`
	if to.isTerminal {
		script = `"$0" || exec "$0" >/dev/null`
	}
	cat, err := catScript(script)
	if err != nil {
		return err
	}
	cat.Stdin = pipe
	cat.Stdout = to.destination
	daemon.Detach(cat)
	// A pipe of package os stays non-blocking when it is passed on, which cat takes for an error.
	if err := unix.SetNonblock(int(pipe.Fd()), false); err != nil {
		return err
	}
	return cat.Start()
}

// catScript returns the command for a shell script in which $0 is the path of cat.
func catScript(script string) (*exec.Cmd, error) {
	cat, err := exec.LookPath("cat")
	if err != nil {
		return nil, err
	}
	cmd := exec.Command("/bin/sh", "-c", script, cat) //nolint:gosec // the scripts are constants
	cmd.Env = []string{}
	cmd.Dir = "/"
	return cmd, nil
}
