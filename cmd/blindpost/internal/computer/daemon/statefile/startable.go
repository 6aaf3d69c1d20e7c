package statefile

import (
	"crypto/rand"
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"

	"blindpost/shared/client/skald"
)

// CheckStartable tries what the start of a background process needs, without disturbing one that runs.
func (p Place) CheckStartable() error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	if _, err := exec.LookPath(self); err != nil {
		return err
	}
	for _, path := range []string{p.startLockFile(), p.LogFile()} {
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
