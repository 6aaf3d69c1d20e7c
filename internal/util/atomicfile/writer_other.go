//go:build !unix

package atomicfile

import (
	"errors"
	"io/fs"
	"os"
)

// Windows cannot rename an open file, so a writer cannot keep its temporary file locked until the rename. Sweep checks
// the process id in the file's name instead.

func lockTemporary(*os.File) bool { return true }

func prepareRename(f *os.File) error { return f.Close() }

// probeWriter looks for the process that wrote a temporary file. If the pid exists, the result is writerUnknown, because
// pids are reused. That is safe, since Windows refuses to remove an open file.
func probeWriter(_ string, pid int) (_ writerState, release func()) {
	p, err := os.FindProcess(pid)
	switch {
	case err == nil:
		return writerUnknown, func() { _ = p.Release() }
	case errors.Is(err, fs.ErrPermission):
		return writerUnknown, func() {}
	}
	return writerGone, func() {}
}

// isOwn leaves the decision to the directory's access list.
func isOwn(fs.FileInfo) bool { return true }
