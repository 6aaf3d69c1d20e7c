package daemon

import (
	"errors"
	"os"
	"os/exec"
	"syscall"

	"golang.org/x/sys/windows"
)

// checkPrivate does not read access lists. The directory inherits that of the state's, which by default is in
// the user's profile.
func checkPrivate(string, int) error { return nil }

func (Place) checkOwners(int) error { return nil }

func (Place) checkModes() error { return nil }

func (Place) reclaimRunDir() error { return nil }

// tryLock locks a file until it is closed, unless another process has.
func tryLock(f *os.File) (bool, error) {
	err := windows.LockFileEx(windows.Handle(f.Fd()),
		windows.LOCKFILE_EXCLUSIVE_LOCK|windows.LOCKFILE_FAIL_IMMEDIATELY, 0, 1, 0, new(windows.Overlapped))
	if errors.Is(err, windows.ERROR_LOCK_VIOLATION) {
		return false, nil
	}
	return err == nil, err
}

// Detach lets a command outlive its starter, by taking it off the console.
// Package os passes on only the handles that it is given.
func Detach(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{CreationFlags: windows.DETACHED_PROCESS | windows.CREATE_NEW_PROCESS_GROUP}
}
