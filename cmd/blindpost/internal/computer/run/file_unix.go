//go:build unix

package run

import (
	"io"
	"io/fs"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

func isSameFile(a, b io.Writer) bool { return os.SameFile(stat(a), stat(b)) }

// isNullDevice compares device numbers, because a container or a sandboxed unit has a /dev/null of its own.
func isNullDevice(info fs.FileInfo) bool {
	device, ok := info.Sys().(*syscall.Stat_t)
	if !ok || info.Mode()&fs.ModeCharDevice == 0 {
		return false
	}
	var null syscall.Stat_t
	err := syscall.Stat(os.DevNull, &null)
	return err == nil && device.Rdev == null.Rdev
}

// appends reports whether every write goes to the end of the file.
func appends(file *os.File) bool {
	flags, err := unix.FcntlInt(file.Fd(), unix.F_GETFL, 0)
	return err != nil || flags&unix.O_APPEND != 0
}

// duplicateIfReadable returns a second descriptor for a file that is open for reading too, and otherwise nil. The two
// share their offset, so read it only with ReadAt.
func duplicateIfReadable(file *os.File) *os.File {
	flags, err := unix.FcntlInt(file.Fd(), unix.F_GETFL, 0)
	if err != nil || flags&unix.O_ACCMODE != unix.O_RDWR {
		return nil
	}
	fd, err := unix.FcntlInt(file.Fd(), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return nil
	}
	return os.NewFile(uintptr(fd), file.Name())
}
