package rig

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"blindpost/internal/test/util/gobuild"
	"blindpost/shared/settings"
)

// endWithin is how long a process may take to end.
const endWithin = 30 * time.Second

// Build compiles the binary into a folder of the test.
func Build(t testing.TB) string {
	t.Helper()
	binary := filepath.Join(t.TempDir(), "blindpost")
	gobuild.Program(t, binary, "blindpost/cmd/blindpost")
	return binary
}

// Serve returns the arguments of `blindpost serve` for a relay that admits anybody, followed by more. If a flag is
// repeated, the last value wins.
func Serve(address, dir string, cert Certificate, more ...string) []string {
	return ServePrivate(address, dir, cert, append([]string{"--admission", "open"}, more...)...)
}

// ServePrivate is [Serve], but leaves admission to its default or to a settings file.
func ServePrivate(address, dir string, cert Certificate, more ...string) []string {
	return append([]string{
		"serve", "--listen", address, "--data-dir", dir, "--metrics-listen", "off",
		"--sockets-per-ip", "0", "--handshakes-per-ip", "0", // all peers of a test have one address
		"--shutdown-spread", "0s", "--log-level", "debug", "--tls-cert", cert.Cert, "--tls-key", cert.Key,
	}, more...)
}

// Process is the binary in a process of its own, which can be started and ended again and
// again. Linux kills it when this process ends.
type Process struct {
	Binary string
	Args   []string
	Env    []string // nil means this process's environment without the relay's settings
	Output io.Writer
	// Command, if set, makes the command in place of Binary.
	Command func(args ...string) *exec.Cmd

	cmd   *exec.Cmd     // nil after End
	ended chan struct{} // closed when the process has ended
	err   error         // the result of Wait; readable once ended is closed
}

// Start starts the process, and does not wait until it serves.
func (p *Process) Start() (*exec.Cmd, error) {
	cmd := exec.Command(p.Binary, p.Args...)
	if p.Command != nil {
		cmd = p.Command(p.Args...)
	}
	if p.Env != nil {
		cmd.Env = p.Env
	} else {
		cmd.Env = slices.DeleteFunc(cmd.Environ(), func(v string) bool { return strings.HasPrefix(v, settings.Prefix) })
	}
	cmd.Stdout = p.Output
	cmd.Stderr = p.Output
	dieWithParent(cmd)
	started := make(chan error, 1)
	ended := make(chan struct{})
	go func() {
		runtime.LockOSThread() // Linux kills the process when the thread ends that started it
		defer runtime.UnlockOSThread()
		err := cmd.Start()
		started <- err
		if err != nil {
			return
		}
		p.err = cmd.Wait()
		close(ended)
	}()
	if err := <-started; err != nil {
		return nil, fmt.Errorf("failed to start %s: %w", filepath.Base(cmd.Path), err)
	}
	p.cmd = cmd
	p.ended = ended
	return cmd, nil
}

// Ended is closed when the process has ended.
func (p *Process) Ended() <-chan struct{} { return p.ended }

// Err waits for the process to exit, and returns its error.
func (p *Process) Err() error {
	<-p.ended
	return p.err
}

// Signal sends a signal that does not end the process.
func (p *Process) Signal(sig os.Signal) error { return p.cmd.Process.Signal(sig) }

// End sends a signal and waits. It returns how the process has ended; nil if none runs.
func (p *Process) End(sig os.Signal) error {
	if p.cmd == nil {
		return nil
	}
	defer func() { p.cmd = nil }()
	_ = p.cmd.Process.Signal(sig) // it may have ended already
	select {
	case <-p.ended:
		return p.err
	case <-time.After(endWithin):
		_ = p.cmd.Process.Kill()
		<-p.ended
		return errors.New("the process did not exit in time and was killed")
	}
}
