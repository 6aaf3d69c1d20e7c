package skald

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/windows"
)

// claim locks a separate file beside the state, because Windows cannot replace an open file. It
// checks neither hard links nor access control lists.
func claim(path string) (*os.File, error) {
	f, err := os.OpenFile(path+".lock", os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("failed to open state lock: %w", err)
	}
	err = windows.LockFileEx(windows.Handle(f.Fd()),
		windows.LOCKFILE_EXCLUSIVE_LOCK|windows.LOCKFILE_FAIL_IMMEDIATELY, 0, 1, 0, new(windows.Overlapped))
	if err == nil {
		return f, nil
	}
	f.Close()
	if errors.Is(err, windows.ERROR_LOCK_VIOLATION) {
		return nil, fmt.Errorf("%w: %s", ErrLocked, path)
	}
	return nil, fmt.Errorf("failed to lock state: %w", err)
}

// unclaim closes a claimed file, which unlocks it. No child inherits the handle.
func unclaim(held *os.File) error { return held.Close() }

// claimNext closes the new file, which could not be renamed otherwise.
func claimNext(next *os.File, _ string) error { return next.Close() }

// handOver returns the file that holds the lock after a save. On Windows that is always the separate lock file.
func handOver(held, _ *os.File) (*os.File, error) { return held, nil }

func checkHeld(*os.File, string) error { return nil }

// syncDir does nothing: directories cannot be synced on Windows.
func syncDir(string) error { return nil }
