//go:build unix

package skald

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"

	"blindpost/internal/util/dirmode"
)

// claimTries limits how often claim retries because the lock holder has just replaced the file.
const claimTries = 100

// claim opens and locks the state file, and creates an empty one if necessary. The lock is on the
// file itself, so another path to the file cannot bypass it. It is released when the process exits.
func claim(path string) (*os.File, error) {
	if err := checkFolder(filepath.Dir(path)); err != nil {
		return nil, fmt.Errorf("failed to inspect state: %w", err)
	}
	for range claimTries {
		f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0o600)
		if err != nil {
			return nil, fmt.Errorf("failed to open state: %w", err)
		}
		err = lockFile(f, path)
		if err == nil {
			err = checkHeld(f, path)
		}
		if err == nil {
			return f, nil
		}
		_ = unclaim(f)
		if !errors.Is(err, errReplaced) {
			return nil, err
		}
	}
	return nil, fmt.Errorf("%w: %s", ErrLocked, path)
}

// unclaim unlocks and closes a claimed file. Closing is not enough: if another goroutine is starting a program, the child
// shares the lock until its exec, and a claim in that time would fail with ErrLocked.
func unclaim(held *os.File) error {
	_ = unix.Flock(int(held.Fd()), unix.LOCK_UN) // if it fails, the lock ends with the last descriptor
	return held.Close()
}

// claimNext locks the file that is about to take the place of a claimed one.
func claimNext(next *os.File, path string) error { return lockFile(next, path) }

// handOver returns the file that holds the lock after next has replaced held.
func handOver(held, next *os.File) (*os.File, error) { return next, held.Close() }

func lockFile(f *os.File, path string) error {
	err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	switch {
	case errors.Is(err, unix.EWOULDBLOCK):
		return fmt.Errorf("%w: %s", ErrLocked, path)
	case err != nil:
		return fmt.Errorf("failed to lock state: %w", err)
	}
	return nil
}

// errReplaced says that a claimed file is not at its path any more.
var errReplaced = fmt.Errorf("%w: another file has taken its place", ErrState)

// checkHeld checks that the locked file is still at its path, has no other hard link, and is
// accessible only to this user.
func checkHeld(held *os.File, path string) error {
	now, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w: %s", errReplaced, path)
	}
	if err != nil {
		return fmt.Errorf("failed to inspect state: %w", err)
	}
	info, err := held.Stat()
	if err != nil {
		return fmt.Errorf("failed to inspect state: %w", err)
	}
	st, ok := info.Sys().(*syscall.Stat_t)
	switch {
	case !os.SameFile(now, info):
		return fmt.Errorf("%w: %s", errReplaced, path)
	case !info.Mode().IsRegular():
		return fmt.Errorf("%w: %s is not a regular file", ErrState, path)
	case info.Mode().Perm()&0o077 != 0:
		return fmt.Errorf("%w: %s has mode %04o, so others may use it; want 0600", ErrState, path, info.Mode().Perm())
	case ok && int(st.Uid) != os.Geteuid():
		return fmt.Errorf("%w: %s belongs to user %d, and this process runs as user %d", ErrState, path, st.Uid, os.Geteuid())
	case ok && st.Nlink > 1:
		return fmt.Errorf("%w: %s has another name (a hard link); remove one of them", ErrState, path)
	}
	return nil
}

// checkFolder warns about a folder in which another user can replace files, or repairs its mode.
// Replacing the state with an old copy would allow messages to be replayed. A group whose GID
// equals the owner's UID is trusted, because some systems give each user a private group with write
// access.
func checkFolder(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	mode := info.Mode()
	sticky := mode&fs.ModeSticky != 0
	if mode&0o002 != 0 && !sticky {
		return dirmode.Restrict(path, slog.Default())
	}
	st, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return nil
	}
	otherGroup := mode&0o020 != 0 && st.Gid != st.Uid && !sticky
	otherOwner := st.Uid != 0 && int(st.Uid) != os.Geteuid()
	if otherGroup || otherOwner {
		slog.Warn("other users may replace the state file; use a folder of your own with mode 0700",
			"folder", path, "mode", fmt.Sprintf("%04o", mode.Perm()), "owner", st.Uid)
	}
	return nil
}

// syncDir makes a rename in the directory survive a crash.
func syncDir(path string) error {
	d, err := os.Open(path)
	if err != nil {
		return err
	}
	defer d.Close()
	return d.Sync()
}
