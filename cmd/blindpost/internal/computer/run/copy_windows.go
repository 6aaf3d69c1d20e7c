package run

import (
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
)

// pipeCapacity is the most that a command can have left in a pipe, in bytes.
const pipeCapacity = 1 << 20

// copyOutput copies a pipe to an output. running ends with the command. If the command has
// started a process that still holds the pipe, findstr takes over: waiting would never end, and closing the pipe
// would make that process's writes fail.
func copyOutput(running context.Context, to *output, pipe *os.File) error {
	handle := windows.Handle(pipe.Fd())
	if err := copyWhileRunning(running, to, handle); err != nil {
		return ignoreBrokenPipe(err)
	}
	for copied := 0; copied <= pipeCapacity; {
		waiting, err := peek(handle)
		if err != nil {
			return ignoreBrokenPipe(err)
		}
		if waiting == 0 {
			break
		}
		if _, err := io.CopyN(to, pipe, int64(waiting)); err != nil {
			return err
		}
		copied += int(waiting)
	}
	if system, err := windows.GetSystemDirectory(); err == nil {
		findstr := exec.Command(filepath.Join(system, "findstr.exe"), "^") //nolint:gosec // a program of the system
		findstr.Stdin = pipe
		findstr.Stdout = to.destination
		findstr.Dir = system
		_ = findstr.Start() // without it, the process that was left behind loses its output
	}
	return nil
}

// copyWhileRunning returns nil when the command has ended. An anonymous pipe has no deadlines, so the read is
// cancelled instead. That is repeated, because it does nothing to a read that is about to begin.
func copyWhileRunning(running context.Context, to io.Writer, pipe windows.Handle) error {
	returning := make(chan struct{})
	cancelled := make(chan struct{})
	stop := context.AfterFunc(running, func() {
		defer close(cancelled)
		for {
			_ = windows.CancelIoEx(pipe, nil) // it fails if no read is under way
			select {
			case <-returning:
				return
			case <-time.After(10 * time.Millisecond):
			}
		}
	})
	defer func() {
		close(returning)
		if !stop() {
			<-cancelled
		}
	}()
	buffer := make([]byte, 64<<10)
	for running.Err() == nil {
		n, err := windows.Read(pipe, buffer) // it reports the end of a pipe as no bytes
		if errors.Is(err, windows.ERROR_OPERATION_ABORTED) {
			continue
		}
		if err == nil && n == 0 {
			_, err = peek(pipe)
		}
		if err != nil {
			return err
		}
		if _, err := to.Write(buffer[:n]); err != nil {
			return err
		}
	}
	return nil
}

// peek returns how many bytes wait in a pipe.
func peek(pipe windows.Handle) (waiting uint32, _ error) {
	proc := windows.NewLazySystemDLL("kernel32.dll").NewProc("PeekNamedPipe")
	if ok, _, err := proc.Call(uintptr(pipe), 0, 0, 0, uintptr(unsafe.Pointer(&waiting)), 0); ok == 0 {
		return 0, err
	}
	return waiting, nil
}

// ignoreBrokenPipe drops the errors with which a pipe says that its other end is closed.
func ignoreBrokenPipe(err error) error {
	if errors.Is(err, windows.ERROR_BROKEN_PIPE) || errors.Is(err, windows.ERROR_NO_DATA) {
		return nil
	}
	return err
}

// closeIfReaderHasGone does nothing, because an anonymous pipe cannot be polled. A failed write closes the job's pipe.
func (*output) closeIfReaderHasGone() {}
