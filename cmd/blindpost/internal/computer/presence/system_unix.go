//go:build unix

package presence

import (
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

func terminalTimes(path string) (accessed, changed time.Time, ok bool) {
	var s unix.Stat_t
	if unix.Stat(path, &s) != nil {
		return accessed, changed, false
	}
	return time.Unix(s.Atim.Unix()), time.Unix(s.Ctim.Unix()), true
}

// userTerminals lists the terminals that belong to this user.
func userTerminals() (own []string) {
	for _, pattern := range []string{"/dev/pts/[0-9]*", "/dev/tty[1-9]", "/dev/ttys[0-9][0-9][0-9]"} {
		paths, _ := filepath.Glob(pattern)
		for _, path := range paths {
			var s unix.Stat_t
			if unix.Stat(path, &s) == nil && int(s.Uid) == os.Getuid() {
				own = append(own, path)
			}
		}
	}
	return own
}

// expectKey makes sure that the next key changes a terminal's access time, and reports whether it will. Linux
// updates that time only once in each period of keyResolution, so expectKey sets it back to the previous period.
func expectKey(terminal string) bool {
	accessed, _, ok := terminalTimes(terminal)
	period := terminalClock().Truncate(keyResolution)
	if !ok || accessed.Before(period) {
		return ok
	}
	return os.Chtimes(terminal, period.Add(-time.Second), time.Time{}) == nil
}

// Alive reports whether a process is running. A zombie still accepts signals, and tmux sometimes leaves one
// behind.
func Alive(pid int) bool { return !isZombie(pid) && unix.Kill(pid, 0) != unix.ESRCH }
