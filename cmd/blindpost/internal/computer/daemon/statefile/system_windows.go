package statefile

import (
	"errors"
	"os"

	"golang.org/x/sys/windows"
)

// checkPrivate does not read access lists. The directory inherits that of the state's, which by default is in
// the user's profile.
func checkPrivate(string, int) error { return nil }

func (Place) checkOwners(int) error { return nil }

// CheckModes accepts any file, because Windows has no such modes.
func (Place) CheckModes() error { return nil }

func (Place) reclaimRunDir() error { return nil }

// TryLock locks a file until it is closed, unless another process has.
func TryLock(f *os.File) (bool, error) {
	err := windows.LockFileEx(windows.Handle(f.Fd()),
		windows.LOCKFILE_EXCLUSIVE_LOCK|windows.LOCKFILE_FAIL_IMMEDIATELY, 0, 1, 0, new(windows.Overlapped))
	if errors.Is(err, windows.ERROR_LOCK_VIOLATION) {
		return false, nil
	}
	return err == nil, err
}
