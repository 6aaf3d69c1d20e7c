//go:build linux || darwin

package cli

import (
	"fmt"
	"syscall"
)

// RaiseFileLimit lets this process, and those that it starts, have n files open.
func RaiseFileLimit(n uint64) error {
	var l syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &l); err != nil {
		return fmt.Errorf("failed to read the limit of open files: %w", err)
	}
	if l.Cur >= n {
		return nil
	}
	if l.Max < n {
		return fmt.Errorf("this needs %d open files in one process and the system allows %d: raise the hard limit (ulimit -Hn %d)", n, l.Max, n)
	}
	l.Cur = n
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &l); err != nil {
		return fmt.Errorf("failed to raise the limit of open files to %d: %w", n, err)
	}
	return nil
}

// OpenFiles is how many files this process may have open; 0 is unknown.
func OpenFiles() uint64 {
	var l syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &l) != nil {
		return 0
	}
	return l.Cur
}
