package run

import (
	"bufio"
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
)

// result is how a command has ended.
type result struct {
	status int
	// signal is the signal that killed the command, or 0.
	signal syscall.Signal
	// err says why it did not start, or why its output was lost.
	err     error
	took    time.Duration
	streams *streams
}

// execute runs the command until it ends, and passes on its output and the signals. With mayReadBack it prepares
// for [streams.readBack].
func execute(child *exec.Cmd, p program, e cli.Env, signals chan os.Signal, mayReadBack bool) result {
	s, err := connectStreams(child, e)
	if mayReadBack {
		for _, d := range s.direct {
			if !d.isProduct {
				d.unreadable = d.markStart()
			}
		}
	}
	if err != nil {
		return result{status: statusNotRun, err: err, streams: s}
	}
	for _, o := range s.copied {
		o.closeIfReaderHasGone()
	}

	r := result{streams: s}
	began := time.Now()
	restoreIgnored()
	child, err = start(child)
	catchSignals(signals) // the command may install a handler for a signal that it has inherited as ignored
	forwarding := newForwarder()
	defer forwarding.close()

	running, ended := context.WithCancel(context.Background())
	var copying errgroup.Group
	for _, o := range s.copied {
		o.writeEnd.Close()
		copying.Go(func() error { return o.copy(running) })
	}
	if err == nil {
		r.status, r.signal = wait(child, signals, forwarding)
	}
	r.took = time.Since(began)
	s.markEnd()
	ended()
	switch lost := awaitOutput(&copying, signals); {
	case errors.Is(err, exec.ErrNotFound) || errors.Is(err, fs.ErrNotExist):
		r.status = statusNotFound
		r.err = p.explain(err)
	case err != nil:
		r.status = statusNotExecutable
		r.err = p.explain(err)
	case lost != nil:
		r.err = fmt.Errorf("output was lost: %w", lost)
	default:
		r.err = s.checkSpace()
	}
	if r.status == 0 && (r.err != nil || s.hideLoss()) {
		r.status = statusNotRun
	}
	return r
}

// start starts the command and returns it. Like env(1), it runs an executable text file without "#!" through /bin/sh,
// and then returns that command instead.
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

// awaitOutput waits until all output of an ended command has been passed on, which a pager can delay for ever. SIGINT,
// SIGTERM and SIGQUIT limit the wait to three more seconds. They do not end it at once, because the signal may have
// been meant for the command.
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

// withoutOperation removes the name of the system call and its path from an error.
func withoutOperation(err error) error {
	if cause := errors.Unwrap(err); cause != nil {
		return cause
	}
	return err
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
