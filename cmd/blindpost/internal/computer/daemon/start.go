package daemon

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
	"blindpost/internal/util/textfile"
)

// start connects to a new background process. Of callers that come at once, the one with the lock starts it.
func start(ctx context.Context, p statefile.Place, environ []string) (*net.UnixConn, error) {
	lock, err := p.OpenStartLock()
	if err != nil {
		return nil, fmt.Errorf("failed to start the background process: %w", err)
	}
	defer lock.Close()
	return startWithLock(ctx, p, environ, lock, false)
}

// startWithLock is start with the open file of the lock. locked says that the caller holds the lock already.
func startWithLock(ctx context.Context, p statefile.Place, environ []string, lock *os.File, locked bool) (_ *net.UnixConn, err error) {
	var exited <-chan error
	for {
		if !locked {
			if locked, err = statefile.TryLock(lock); err != nil {
				return nil, fmt.Errorf("failed to lock %s: %w", lock.Name(), err)
			}
		}
		if conn, err := p.Dial(); err == nil || errors.Is(err, statefile.ErrForeignPeer) {
			return conn, err
		}
		if locked && exited == nil {
			if exited, err = spawn(p, environ); err != nil {
				return nil, fmt.Errorf("failed to start the background process: %w", err)
			}
		}
		select {
		case err := <-exited:
			if conn, err := p.Dial(); err == nil { // another one was faster
				return conn, nil
			}
			if err != nil && !wasTerminated(err) {
				return nil, whyEnded(p, err)
			}
			exited = nil // it was stopped at once
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-time.After(pollEvery):
		}
	}
}

// wasTerminated reports whether SIGTERM has killed a process before it could install its signal handler.
func wasTerminated(err error) bool {
	exit, ok := errors.AsType[*exec.ExitError](err)
	if !ok {
		return false
	}
	status, ok := exit.Sys().(syscall.WaitStatus)
	return ok && status.Signal() == syscall.SIGTERM
}

func spawn(p statefile.Place, environ []string) (<-chan error, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	log, err := os.OpenFile(p.LogFile(), os.O_CREATE|os.O_WRONLY|os.O_TRUNC|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	cmd := exec.Command(self, "daemon", "--state", p.Path()) //nolint:gosec // this program, and no shell
	cmd.Env = append(cli.Env{Environ: environ}.ChildEnviron(), ipc.SpawnedVariable+"=1")
	// It runs in the root, so that it keeps no directory of its starter busy.
	cmd.Dir = filepath.VolumeName(p.Path()) + string(filepath.Separator)
	cmd.Stderr = log
	if p.IsSecret() { // through a pipe, because the environment of a process can be read for as long as it runs
		cmd.Args = []string{self, "daemon", "--idle", statefile.SecretIdle.String()}
		cmd.Env = append(cmd.Env, cli.SecretFileVariable+"="+statefile.FromStdin)
		cmd.Stdin = strings.NewReader(p.SecretValue())
	}
	Detach(cmd)
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait() }()
	return exited, nil
}

func whyEnded(p statefile.Place, exit error) error {
	log, _ := textfile.ReadBytes(p.LogFile(), textfile.MaxNote)
	why := terminal.Sanitize(strings.TrimPrefix(string(log), "blindpost daemon: "))
	if why == "" {
		why = exit.Error()
	}
	return errors.New("the background process could not start: " + why)
}
