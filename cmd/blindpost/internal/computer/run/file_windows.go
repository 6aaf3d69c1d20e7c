package run

import (
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/windows"
)

// isSameFile compares the handles of pipes, because os.SameFile takes all pipes and consoles of Windows for one file.
// A pipe that was opened twice counts as two, which errs towards leaving standard output out of the report.
func isSameFile(a, b io.Writer) bool {
	if !isPipe(a) && !isPipe(b) {
		return os.SameFile(stat(a), stat(b))
	}
	first, isFirstFile := a.(*os.File)
	second, isSecondFile := b.(*os.File)
	if !isFirstFile || !isSecondFile {
		return false
	}
	compare := windows.NewLazySystemDLL("kernelbase.dll").NewProc("CompareObjectHandles")
	result, _, _ := compare.Call(first.Fd(), second.Fd()) // its only error says that they differ
	return uint32(result) != 0                            //nolint:gosec // a BOOL has 32 bits
}

// isNullDevice takes every character device for NUL, because Windows gives devices no identity to compare.
func isNullDevice(info fs.FileInfo) bool { return info.Mode()&fs.ModeCharDevice != 0 }

// appends goes by the size. The shells of Windows either truncate a file or write at its end, and the handle need not
// show which: for >>, cmd only moves its offset. So an empty file does not count, because it may be a job's product.
func appends(file *os.File) bool {
	info := stat(file)
	return info != nil && info.Size() > 0
}

// duplicateIfReadable returns nil, because a read on Windows moves the offset that the job writes at.
func duplicateIfReadable(*os.File) *os.File { return nil }

func pathOf(file *os.File) (string, error) {
	path := make([]uint16, windows.MAX_LONG_PATH)
	_, err := windows.GetFinalPathNameByHandle(windows.Handle(file.Fd()), &path[0], uint32(len(path)), 0)
	return windows.UTF16ToString(path), err
}

// hasPath is asked only of pipes, and those of Windows are not in a file system.
func hasPath(*os.File) bool { return false }

func spaceOf(file *os.File) space {
	path, err := pathOf(file)
	if err != nil {
		return space{}
	}
	folder, _ := filepath.Split(path)
	name, err := windows.UTF16PtrFromString(folder)
	if err != nil {
		return space{}
	}
	var s space
	if err := windows.GetDiskFreeSpaceEx(name, &s.usable, &s.size, nil); err != nil {
		return space{}
	}
	return s
}
