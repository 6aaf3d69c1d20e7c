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

func isOnFullFileSystem(file *os.File) bool {
	var space unix.Statfs_t
	if err := unix.Fstatfs(int(file.Fd()), &space); err != nil || space.Blocks == 0 {
		return false
	}
	if os.Geteuid() == 0 {
		return space.Bfree == 0
	}
	return space.Bavail == 0
}
