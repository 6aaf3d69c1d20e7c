package run

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/internal/shellquote"
)

// result is how a command has ended.
type result struct {
	status int
	// signal has ended it, unless it is 0.
	signal syscall.Signal
	// err says why it did not start, or why its output was lost.
	err    error
	took   time.Duration
	output *transcript
}

// execute runs the command until it ends, and passes on its output and the signals.
func execute(child *exec.Cmd, e cli.Env, signals chan os.Signal) result {
	r := result{output: newTranscript(e)}
	outputs := outputsOf(e, r.output)
	var readEnds, writeEnds []*os.File
	for range outputs {
		readEnd, writeEnd, err := os.Pipe()
		if err != nil {
			r.status = statusNotRun
			r.err = fmt.Errorf("failed to make a pipe: %w", err)
			return r
		}
		readEnds = append(readEnds, readEnd)
		writeEnds = append(writeEnds, writeEnd)
	}

	child.Stdout = writeEnds[0]
	child.Stderr = writeEnds[len(writeEnds)-1]
	began := time.Now()
	restoreIgnored()
	child, err := start(child)
	catchSignals(signals) // the command may install a handler for a signal that it has inherited as ignored
	for _, writeEnd := range writeEnds {
		writeEnd.Close()
	}
	forwarding := newForwarder()
	defer forwarding.close()

	running, ended := context.WithCancel(context.Background())
	var copying errgroup.Group
	for i, readEnd := range readEnds {
		copying.Go(func() error {
			// If the output has failed, closing the pipe tells the command so.
			defer readEnd.Close()
			if err := copyOutput(running, outputs[i], readEnd); !errors.Is(err, syscall.EPIPE) {
				return cmp.Or(err, outputs[i].lost)
			}
			return nil
		})
	}
	if err == nil {
		r.status, r.signal = wait(child, signals, forwarding)
	}
	r.took = time.Since(began)
	ended()
	switch lost := awaitOutput(&copying, signals); {
	case errors.Is(err, exec.ErrNotFound) || errors.Is(err, fs.ErrNotExist):
		r.status = statusNotFound
		r.err = startError(child, err)
	case err != nil:
		r.status = statusNotExecutable
		r.err = startError(child, err)
	case lost != nil:
		r.err = fmt.Errorf("output was lost: %w", lost)
		if r.status == 0 {
			r.status = statusNotRun
		}
	}
	return r
}

// start returns the command that it has started. As env does, it gives the shell an executable file without "#!".
func start(child *exec.Cmd) (*exec.Cmd, error) {
	err := child.Start()
	if !errors.Is(err, syscall.ENOEXEC) || !isText(child.Path) {
		return child, err
	}
	script := exec.Command("/bin/sh", append([]string{"--", child.Path}, child.Args[1:]...)...) //nolint:gosec // running it is the purpose
	script.Env = child.Env
	script.Stdin = child.Stdin
	script.Stdout = child.Stdout
	script.Stderr = child.Stderr
	return script, script.Start()
}

// isText tells a script from a program for another system, which a shell must not interpret.
func isText(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	firstLine, _ := bufio.NewReader(f).ReadSlice('\n')
	return !slices.Contains(firstLine, 0)
}

// awaitOutput waits until the output of an ended command has been read, which a pager may put off for ever. A signal
// to end shortens the wait to a few seconds, and not to none: it may be the one that has ended the command.
func awaitOutput(copying *errgroup.Group, signals <-chan os.Signal) error {
	done := make(chan error, 1)
	go func() { done <- copying.Wait() }()
	var giveUp <-chan time.Time
	for {
		select {
		case err := <-done:
			return err
		case s := <-signals:
			if giveUp == nil && (s == os.Interrupt || s == syscall.SIGTERM || s == syscall.SIGQUIT) {
				giveUp = time.After(3 * time.Second)
			}
		case <-giveUp:
			return errors.New("its reader has stalled")
		}
	}
}

func startError(child *exec.Cmd, err error) error {
	if cause := errors.Unwrap(err); cause != nil {
		err = cause // without the name of the system call
	}
	return fmt.Errorf("%s: %w", shellquote.Visible(child.Args[0]), err)
}

// wait returns the exit status as a shell reports it.
func wait(child *exec.Cmd, signals <-chan os.Signal, f *forwarder) (status int, _ syscall.Signal) {
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = child.Wait() // ProcessState says it
	}()
	for {
		select {
		case s := <-signals:
			f.forward(child.Process, s, signals)
		case <-ended:
			if child.ProcessState == nil {
				return statusNotRun, 0
			}
			if s, ok := child.ProcessState.Sys().(syscall.WaitStatus); ok && s.Signaled() {
				return 128 + int(s.Signal()), s.Signal()
			}
			return child.ProcessState.ExitCode(), 0
		}
	}
}
