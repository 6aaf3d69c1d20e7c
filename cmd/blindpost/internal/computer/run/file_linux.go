package run

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// pathOf returns a path that opens the file, even if it has been renamed or deleted.
func pathOf(file *os.File) (string, error) {
	return fmt.Sprintf("/proc/self/fd/%d", file.Fd()), nil
}

func isOnFullFileSystem(file *os.File) bool {
	var space unix.Statfs_t
	if err := unix.Fstatfs(int(file.Fd()), &space); err != nil {
		return false
	}
	return isFull(space, os.Geteuid() == 0, kernelReserve(file))
}

// isFull reports whether a file system has a size, and no block that the user may use. Root may use the reserved
// blocks, except those that the kernel keeps for itself.
func isFull(space unix.Statfs_t, isRoot bool, keptByKernel uint64) bool {
	if space.Blocks == 0 || space.Bavail > 0 {
		return false
	}
	if !isRoot || uint32(space.Type) == unix.BTRFS_SUPER_MAGIC { // Btrfs reserves nothing for root
		return true
	}
	return space.Bfree <= keptByKernel
}

// kernelReserve returns the number of blocks that ext4 counts as free, but refuses even to root. It is 0 for other
// file systems.
func kernelReserve(file *os.File) uint64 {
	var info unix.Stat_t
	if err := unix.Fstat(int(file.Fd()), &info); err != nil {
		return 0
	}
	number := uint64(info.Dev) //nolint:unconvert // it has 32 bits on MIPS
	device, err := os.Readlink(fmt.Sprintf("/sys/dev/block/%d:%d", unix.Major(number), unix.Minor(number)))
	if err != nil {
		return 0
	}
	text, err := os.ReadFile(filepath.Join("/sys/fs/ext4", filepath.Base(device), "reserved_clusters"))
	if err != nil {
		return 0
	}
	blocks, _ := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 64)
	return blocks
}
