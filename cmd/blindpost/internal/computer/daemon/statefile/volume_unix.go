//go:build unix

package statefile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"
)

// Kubernetes can give a group access to a whole volume at each mount. That includes the run directory, which holds the
// socket of the background process, and whoever listens there can forge an approval. This file makes that directory
// private again.

// reclaimWait outlasts the background process of a secret that has nothing to do.
const reclaimWait = SecretIdle + 3*time.Second

var errRunDirHeld = errors.New("a process still uses it")

// CheckModes returns why the state or its settings will be refused for their owner or mode.
func (p Place) CheckModes() error {
	if info, err := os.Stat(p.state); err == nil && info.Mode().Perm()&0o077 != 0 {
		return fmt.Errorf("the state %s has mode %04o instead of 0600, so others may have read or changed it", p.state, info.Mode().Perm())
	}
	return p.checkOwners(os.Geteuid())
}

// reclaimRunDir makes the run directory of a secret private again if only its group has got access. It leaves any
// other directory for [checkPrivate] to refuse.
func (p Place) reclaimRunDir() error {
	for end := time.Now().Add(reclaimWait); ; time.Sleep(20 * time.Millisecond) {
		err := tryReclaim(p.RunDir())
		if err == nil {
			return nil
		}
		if !errors.Is(err, errRunDirHeld) || time.Now().After(end) {
			return fmt.Errorf("a group has access to %s, so others could answer in the phone's place, and it cannot be repaired: %w", p.RunDir(), err)
		}
	}
}

// tryReclaim empties the directory before it has the mode that callers trust, because the group may have put a socket
// or a link there.
func tryReclaim(path string) error {
	dir, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_DIRECTORY, 0)
	if err != nil {
		return nil // checkPrivate names the cause
	}
	defer dir.Close()
	if !isOpenToGroup(dir) {
		return nil
	}
	if locked, err := TryLock(dir); !locked { // by another caller that repairs it
		return errors.Join(errRunDirHeld, err)
	}
	if !isOpenToGroup(dir) {
		return nil
	}
	if isLocked(filepath.Join(path, "state.lock")) || isLocked(filepath.Join(path, "start.lock")) {
		return errRunDirHeld
	}
	const groupCannotWrite = 0o740
	if err := dir.Chmod(groupCannotWrite); err != nil {
		return err
	}
	if err := removeContent(dir); err != nil {
		return err
	}
	return dir.Chmod(0o700)
}

func isOpenToGroup(dir *os.File) bool {
	info, err := dir.Stat()
	if err != nil || owner(info) != os.Geteuid() {
		return false
	}
	return info.Mode()&0o070 != 0 && info.Mode()&0o007 == 0
}

func isLocked(path string) bool {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if err != nil {
		return false
	}
	defer f.Close()
	free, _ := TryLock(f)
	return !free
}

// removeContent empties this very directory, also if the group has put a link in its place meanwhile.
func removeContent(dir *os.File) error {
	root, err := os.OpenRoot(dir.Name())
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }()
	opened, err := dir.Stat()
	if err != nil {
		return err
	}
	if named, err := root.Stat("."); err != nil || !os.SameFile(opened, named) {
		return errors.New("another directory has taken its place")
	}
	entries, err := fs.ReadDir(root.FS(), ".")
	for _, entry := range entries {
		err = errors.Join(err, root.RemoveAll(entry.Name()))
	}
	return err
}
