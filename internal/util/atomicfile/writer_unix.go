//go:build unix

package atomicfile

import (
	"errors"
	"io/fs"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// A writer locks its temporary file. The lock ends with the process, and unlike a pid it means the same in another
// container and after a reboot.

// lockTemporary locks a new file, and reports false if a sweep was first. On a file system without locks it reports true.
func lockTemporary(f *os.File) bool {
	if errors.Is(unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB), unix.EWOULDBLOCK) {
		return false
	}
	_, err := os.Lstat(f.Name())
	return !errors.Is(err, fs.ErrNotExist)
}

// prepareRename leaves the file open, so that it is locked until it has its name.
func prepareRename(*os.File) error { return nil }

// probeWriter tests the lock of a temporary file to learn whether its writer is still running. If the file is unlocked,
// no writer can lock it until release is called.
func probeWriter(path string, _ int) (_ writerState, release func()) {
	f, err := os.OpenFile(path, os.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
	if err != nil {
		return writerUnknown, func() {}
	}
	release = func() { _ = f.Close() }
	err = unix.Flock(int(f.Fd()), unix.LOCK_SH|unix.LOCK_NB)
	switch {
	case err == nil:
		return writerGone, release
	case errors.Is(err, unix.EWOULDBLOCK):
		return writerActive, release
	}
	return writerUnknown, release
}

func isOwn(info fs.FileInfo) bool {
	st, ok := info.Sys().(*syscall.Stat_t)
	return ok && int(st.Uid) == os.Geteuid()
}
