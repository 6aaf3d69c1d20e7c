package presence

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// keyResolution is how coarse the kernel keeps a terminal's access time, so that it does not betray passwords.
const keyResolution = 8 * time.Second

// terminalClock is the clock by which the kernel dates a terminal's input. It lags behind time.Now by up to a tick.
func terminalClock() time.Time {
	var now unix.Timespec
	if unix.ClockGettime(unix.CLOCK_REALTIME_COARSE, &now) != nil {
		return time.Now()
	}
	return time.Unix(now.Unix())
}

// The major device numbers of terminals.
const (
	consoleMajor        = 4
	pseudoTerminalMajor = 136
)

// List returns the running processes.
func List() (all Processes) {
	entries, _ := os.ReadDir("/proc")
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err != nil {
			continue
		}
		dir := "/proc/" + entry.Name()
		fields := status(pid)
		if len(fields) < 5 {
			continue
		}
		p := Process{PID: pid}
		p.Parent, _ = strconv.Atoi(fields[1])
		device, _ := strconv.ParseUint(fields[4], 10, 64)
		switch unix.Major(device) {
		case pseudoTerminalMajor:
			p.Terminal = fmt.Sprint("/dev/pts/", unix.Minor(device))
		case consoleMajor:
			p.Terminal = fmt.Sprint("/dev/tty", unix.Minor(device))
		}
		args, _ := os.ReadFile(dir + "/cmdline")
		p.Args = strings.Split(strings.TrimRight(string(args), "\x00"), "\x00")
		p.Dir, _ = os.Readlink(dir + "/cwd")
		all = append(all, p)
	}
	return all
}

func processEnviron(pid int) []string {
	environ, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/environ")
	if err != nil {
		return nil
	}
	return strings.Split(string(environ), "\x00")
}

// status returns the fields of /proc/PID/stat after the program's name, which may hold any character. The first
// five are state, parent, group, session and terminal.
func status(pid int) []string {
	stat, _ := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	return strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:]))
}

func isZombie(pid int) bool {
	fields := status(pid)
	return len(fields) > 0 && fields[0] == "Z"
}
