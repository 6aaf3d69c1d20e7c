// Package statefile reads and writes what a computer stores: its keys and phones, the settings, the outbox, exported
// secrets, the list of hosts, and the run directory with the socket and the locks. A [Place] locates them, and
// docs/app/state.md lists them.
//
// What any release has written must open whole in every later one.
package statefile

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"syscall"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/terminal"
)

// Place locates a state, which is a computer's keys and paired phones. Next to the state file STATE are STATE.conf with
// the settings, and the private run directory STATE.run with the background process's socket, start lock and log.
type Place struct {
	state string // absolute and without links, so that all names of a state lead to one process
	// secret is set if the keys and settings come from `blindpost export` instead of the two files. state then only
	// determines the name of the run directory.
	secret *secret
}

// Find returns the place of a state file, which need not exist. Without a name, only a secret can supply a state.
func Find(state string) (Place, error) {
	if state == "" {
		return Place{}, nil
	}
	path, err := filepath.Abs(state)
	if err != nil {
		return Place{}, fmt.Errorf("failed to find the state: %w", err)
	}
	resolved, err := filepath.EvalSymlinks(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return Place{state: path}, nil
	case err != nil:
		return Place{}, fmt.Errorf("failed to find the state: %w", err)
	}
	if info, err := os.Stat(resolved); err == nil && info.IsDir() {
		return Place{}, fmt.Errorf("the state %s is a directory, not a file", path)
	}
	return Place{state: resolved}, nil
}

// Path returns the absolute path of the state file.
func (p Place) Path() string { return p.state }

// RunDir returns the path of the run directory.
func (p Place) RunDir() string { return p.state + ".run" }

// Socket returns the path of the background process's socket.
func (p Place) Socket() string { return filepath.Join(p.RunDir(), socketName) }

// LogFile returns the path of the standard error of a process that a command has started.
func (p Place) LogFile() string { return filepath.Join(p.RunDir(), "log") }

const socketName = "socket"

// maxSocketPath is what sun_path holds on every system, in bytes.
const maxSocketPath = 103

// Prepare creates the run directory, and checks that it is private. Commands call it too, because whoever can listen on
// the socket there can forge an approval.
func (p Place) Prepare() error {
	if err := p.checkOwners(os.Geteuid()); err != nil { // first: a directory of root's would lock the owner out
		return err
	}
	if err := os.MkdirAll(p.RunDir(), 0o700); err != nil {
		return p.ExplainDenied(fmt.Errorf("failed to create a directory for the background process: %w", err))
	}
	if p.secret != nil {
		if err := p.reclaimRunDir(); err != nil {
			return err
		}
	}
	return checkPrivate(p.RunDir(), os.Geteuid())
}

// withSocketPath calls f with a path to the socket that fits into sun_path, using a temporary symlink if necessary.
func (p Place) withSocketPath(f func(path string) error) error {
	if len(p.Socket()) <= maxSocketPath {
		return f(p.Socket())
	}
	for _, temp := range []string{os.TempDir(), "/tmp"} {
		if linked, err := p.withLinkIn(temp, f); linked {
			return err
		}
	}
	return fmt.Errorf("%w: %s; give a shorter --state", ErrLongPath, p.Socket())
}

func (p Place) withLinkIn(temp string, f func(path string) error) (linked bool, _ error) {
	dir, err := os.MkdirTemp(temp, "bp")
	if err != nil {
		return false, err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	link := filepath.Join(dir, "d")
	path := filepath.Join(link, socketName)
	if len(path) > maxSocketPath {
		return false, ErrLongPath
	}
	if err := os.Symlink(p.RunDir(), link); err != nil {
		return false, err
	}
	return true, f(path)
}

// ErrLongPath says that the socket cannot be used, so that starting a process would not help.
var ErrLongPath = errors.New("the path is too long for a socket, and no link to it can be made")

// Dial connects to this user's background process.
func (p Place) Dial() (conn *net.UnixConn, err error) {
	err = p.withSocketPath(func(path string) error {
		conn, err = net.DialUnix("unix", nil, &net.UnixAddr{Name: path, Net: "unix"})
		return err
	})
	if err != nil {
		return nil, err
	}
	if err := CheckPeer(conn, os.Geteuid()); err != nil {
		_ = conn.Close()
		return nil, fmt.Errorf("%s: %w", p.Socket(), err)
	}
	return conn, nil
}

// Listen replaces the socket. The caller holds the state, so no other process listens there.
func (p Place) Listen() (l *net.UnixListener, err error) {
	if err := os.Remove(p.Socket()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	err = p.withSocketPath(func(path string) error {
		l, err = net.ListenUnix("unix", &net.UnixAddr{Name: path, Net: "unix"})
		return err
	})
	if err != nil {
		return nil, err
	}
	l.SetUnlinkOnClose(false) // the path may be that of the link, or by then of a successor's socket
	if err := os.Chmod(p.Socket(), 0o600); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}

// String names the state for a person: its file, or the variable that supplies it.
func (p Place) String() string {
	if p.IsSecret() {
		return p.secret.source
	}
	return p.state
}

// IsDefault reports whether this is the state that commands use without --state.
func (p Place) IsDefault(environ []string) bool {
	standard, err := Find(cli.Env{Environ: environ}.StateFile("ask"))
	return err == nil && standard.state == p.state
}

// Command returns a line that runs a command of this program on this state.
func (p Place) Command(environ []string, name string, args ...string) string {
	words := []string{name}
	if !p.IsDefault(environ) {
		words = append(words, "--state", p.state)
	}
	return terminal.Command(append(words, args...)...)
}

// ExplainDenied adds the usual cause to an error of the system that forbids the background process or its socket.
func (p Place) ExplainDenied(err error) error {
	switch {
	case !errors.Is(err, syscall.EROFS) && !errors.Is(err, fs.ErrPermission):
		return err
	case p.IsSecret():
		return fmt.Errorf("%w; set TMPDIR to a directory that this user may write", err)
	}
	return fmt.Errorf("%w; if this is a coding agent's sandbox, give the agent the tools of `blindpost mcp`, which runs outside it; "+
		"for a state that is mounted read-only, use `blindpost export`, or in a systemd unit ReadWritePaths=%s", err, filepath.Dir(p.state))
}
