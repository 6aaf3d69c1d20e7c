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

// hasPath reports whether the file was opened in a file system. The link of an anonymous pipe reads "pipe:[N]".
func hasPath(file *os.File) bool {
	link, _ := pathOf(file)
	target, err := os.Readlink(link)
	return err == nil && filepath.IsAbs(target)
}

func spaceOf(file *os.File) space {
	var stats unix.Statfs_t
	if err := unix.Fstatfs(int(file.Fd()), &stats); err != nil {
		return space{}
	}
	usable := stats.Bavail
	if os.Geteuid() == 0 {
		usable = blocksForRoot(stats, kernelReserve(file, stats.Blocks))
	}
	blockSize := uint64(stats.Frsize)
	return space{size: stats.Blocks * blockSize, usable: usable * blockSize}
}

// blocksForRoot returns the number of free blocks that root may use. They include the reserved ones, except those
// that the kernel keeps for itself.
func blocksForRoot(stats unix.Statfs_t, keptByKernel uint64) uint64 {
	if uint32(stats.Type) == unix.BTRFS_SUPER_MAGIC { // Btrfs reserves nothing for root
		return stats.Bavail
	}
	return max(stats.Bavail, stats.Bfree-min(stats.Bfree, keptByKernel))
}

// kernelReserve returns the number of blocks that ext4 counts as free, but refuses even to root. Where that cannot be
// read, as below a container's overlay, it returns ext4's default for a file system of so many blocks.
func kernelReserve(file *os.File, blocks uint64) uint64 {
	reserve, err := readKernelReserve(file)
	if err != nil {
		return min(blocks/50, 4096)
	}
	return reserve
}

func readKernelReserve(file *os.File) (uint64, error) {
	var info unix.Stat_t
	if err := unix.Fstat(int(file.Fd()), &info); err != nil {
		return 0, err
	}
	number := uint64(info.Dev) //nolint:unconvert // it has 32 bits on MIPS
	device, err := os.Readlink(fmt.Sprintf("/sys/dev/block/%d:%d", unix.Major(number), unix.Minor(number)))
	if err != nil {
		return 0, err
	}
	text, err := os.ReadFile(filepath.Join("/sys/fs/ext4", filepath.Base(device), "reserved_clusters"))
	if err != nil {
		return 0, err
	}
	return strconv.ParseUint(strings.TrimSpace(string(text)), 10, 64)
}
