//go:build unix && !linux

package presence

import (
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"time"
)

const keyResolution = time.Second

func terminalClock() time.Time { return time.Now() }

// systemInput reads HIDIdleTime of macOS: the nanoseconds since the last key, click or movement.
func systemInput() time.Time {
	out, _ := exec.Command("/usr/sbin/ioreg", "-r", "-d", "1", "-c", "IOHIDSystem").Output()
	m := regexp.MustCompile(`"HIDIdleTime" = (\d+)`).FindSubmatch(out)
	if m == nil {
		return time.Time{}
	}
	idle, err := strconv.ParseInt(string(m[1]), 10, 64)
	if err != nil {
		return time.Time{}
	}
	return time.Now().Add(-time.Duration(idle))
}

// List returns the running processes. ps joins arguments with spaces, so its version of them is used only where the
// system gives no other.
func List() (all Processes) {
	out, _ := exec.Command("/bin/ps", "-xww", "-o", "pid=", "-o", "ppid=", "-o", "tty=", "-o", "args=").Output()
	for line := range strings.Lines(string(out)) {
		fields := strings.Fields(line)
		if len(fields) < 4 {
			continue
		}
		p := Process{Args: fields[3:]}
		p.PID, _ = strconv.Atoi(fields[0])
		if args := exactArgs(p.PID); args != nil {
			p.Args = args
		}
		p.Parent, _ = strconv.Atoi(fields[1])
		if strings.Trim(fields[2], "?-") != "" {
			p.Terminal = "/dev/" + fields[2]
		}
		all = append(all, p)
	}
	return all
}
