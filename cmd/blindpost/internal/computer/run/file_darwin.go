package run

import (
	"os"
	"runtime"
	"unsafe"

	"golang.org/x/sys/unix"
)

// pathOf asks the kernel for the file's path, because opening /dev/fd/N only duplicates a descriptor on macOS.
func pathOf(file *os.File) (string, error) {
	path := make([]byte, unix.PathMax)
	var pinner runtime.Pinner // the address is passed as a number, so the buffer must not move
	pinner.Pin(&path[0])
	defer pinner.Unpin()
	_, err := unix.FcntlInt(file.Fd(), unix.F_GETPATH, int(uintptr(unsafe.Pointer(&path[0]))))
	return unix.ByteSliceToString(path), err
}

// hasPath reports whether the file was opened in a file system, which an anonymous pipe was not.
func hasPath(file *os.File) bool {
	_, err := pathOf(file)
	return err == nil
}

func spaceOf(file *os.File) space {
	var stats unix.Statfs_t
	if err := unix.Fstatfs(int(file.Fd()), &stats); err != nil {
		return space{}
	}
	usable := stats.Bavail
	if os.Geteuid() == 0 {
		usable = stats.Bfree
	}
	blockSize := uint64(stats.Bsize)
	return space{size: stats.Blocks * blockSize, usable: usable * blockSize}
}
