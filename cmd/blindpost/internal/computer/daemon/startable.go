package daemon

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"

	"blindpost/shared/client/skald"
)

// checkProcess returns an error if no background process of this build is running and none could be started.
func (c Client) checkProcess(p Place) error {
	if err := p.prepare(); err != nil {
		return err
	}
	cause := p.checkStartable()
	if cause == nil {
		return nil
	}
	// A process of another build does not count, because it would end at the call.
	if process, err := c.Status(context.Background(), probeTimeout); err == nil && process.Build == build() {
		return nil
	}
	return p.explainDenied(fmt.Errorf("the background process could not start: %w", cause))
}

// checkStartable tries what the start of a background process needs, without disturbing one that runs.
func (p Place) checkStartable() error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	if _, err := exec.LookPath(self); err != nil {
		return err
	}
	for _, path := range []string{p.startLockFile(), p.logFile()} {
		f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o600)
		if err != nil {
			return err
		}
		f.Close()
	}
	if err := p.checkStateOpens(); err != nil {
		return err
	}
	return p.withSocketPath(func(path string) error {
		l, err := net.Listen("unix", filepath.Join(filepath.Dir(path), rand.Text()[:len(socketName)]))
		if err != nil {
			return err
		}
		return l.Close()
	})
}

// checkStateOpens checks that the state file can be opened. It locks the file briefly, which only delays a process that
// is starting.
func (p Place) checkStateOpens() error {
	if p.IsSecret() {
		return nil
	}
	store, err := skald.OpenFileStore(p.state)
	if errors.Is(err, skald.ErrLocked) {
		return nil
	}
	if err != nil {
		return err
	}
	return store.Close()
}
