package harness

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// Pause stops a process until the test ends, and returns when it has stopped. On Linux that can be long after the
// signal: while the thread that gets it waits for the disk or a processor, the other threads go on serving.
func Pause(t testing.TB, pid int) {
	t.Helper()
	check(t, kill("STOP", pid))
	t.Cleanup(func() { _ = kill("CONT", pid) }) // it may have ended
	Eventually(t, "the process to stop", func() bool {
		status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
		return err != nil || strings.Contains(string(status), "State:\tT") // only Linux has the file
	})
}

// kill uses the shell, because this package also builds for Windows, whose syscall package lacks these signals.
func kill(signal string, pid int) error {
	return exec.Command("sh", "-c", fmt.Sprintf("kill -%s %d", signal, pid)).Run() //nolint:gosec // a constant and a number
}

func (w *world) pause(args []string) { Pause(w, w.number(args[0])) }

func (w *world) resume(args []string) { check(w, kill("CONT", w.number(args[0]))) }
