package daemon

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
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

func (p Place) runDir() string  { return p.state + ".run" }
func (p Place) socket() string  { return filepath.Join(p.runDir(), socketName) }
func (p Place) logFile() string { return filepath.Join(p.runDir(), "log") }

const socketName = "socket"

// maxSocketPath is what sun_path holds on every system, in bytes.
const maxSocketPath = 103

// prepare creates the run directory, and checks that it is private. Commands call it too, because whoever can listen on
// the socket there can forge an approval.
func (p Place) prepare() error {
	if err := p.checkOwners(os.Geteuid()); err != nil { // first: a directory of root's would lock the owner out
		return err
	}
	if err := os.MkdirAll(p.runDir(), 0o700); err != nil {
		return p.explainDenied(fmt.Errorf("failed to create a directory for the background process: %w", err))
	}
	if p.secret != nil {
		if err := p.reclaimRunDir(); err != nil {
			return err
		}
	}
	return checkPrivate(p.runDir(), os.Geteuid())
}

// withSocketPath calls f with a path to the socket that fits into sun_path, using a temporary symlink if necessary.
func (p Place) withSocketPath(f func(path string) error) error {
	if len(p.socket()) <= maxSocketPath {
		return f(p.socket())
	}
	for _, temp := range []string{os.TempDir(), "/tmp"} {
		if linked, err := p.withLinkIn(temp, f); linked {
			return err
		}
	}
	return fmt.Errorf("%w: %s; give a shorter --state", errLongPath, p.socket())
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
		return false, errLongPath
	}
	if err := os.Symlink(p.runDir(), link); err != nil {
		return false, err
	}
	return true, f(path)
}

var errLongPath = errors.New("the path is too long for a socket, and no link to it can be made")

// dial connects to this user's background process.
func (p Place) dial() (conn *net.UnixConn, err error) {
	err = p.withSocketPath(func(path string) error {
		conn, err = net.DialUnix("unix", nil, &net.UnixAddr{Name: path, Net: "unix"})
		return err
	})
	if err != nil {
		return nil, err
	}
	if err := checkPeer(conn, os.Geteuid()); err != nil {
		_ = conn.Close()
		return nil, fmt.Errorf("%s: %w", p.socket(), err)
	}
	return conn, nil
}

// listen replaces the socket. The caller holds the state, so no other process listens there.
func (p Place) listen() (l *net.UnixListener, err error) {
	if err := os.Remove(p.socket()); err != nil && !errors.Is(err, fs.ErrNotExist) {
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
	if err := os.Chmod(p.socket(), 0o600); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}
