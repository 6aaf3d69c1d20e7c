package run

import (
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/windows"
)

// isNullDevice takes every character device for NUL, because Windows gives devices no identity to compare.
func isNullDevice(info fs.FileInfo) bool { return info.Mode()&fs.ModeCharDevice != 0 }

// appends is always true, because the shells of Windows either truncate a file or write at its end.
func appends(*os.File) bool { return true }

func pathOf(file *os.File) (string, error) {
	path := make([]uint16, windows.MAX_LONG_PATH)
	_, err := windows.GetFinalPathNameByHandle(windows.Handle(file.Fd()), &path[0], uint32(len(path)), 0)
	return windows.UTF16ToString(path), err
}

func isOnFullFileSystem(file *os.File) bool {
	path, err := pathOf(file)
	if err != nil {
		return false
	}
	folder, _ := filepath.Split(path)
	name, err := windows.UTF16PtrFromString(folder)
	if err != nil {
		return false
	}
	var available, size uint64
	err = windows.GetDiskFreeSpaceEx(name, &available, &size, nil)
	return err == nil && size > 0 && available == 0
}
