package harness

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// Pause suspends a process until the test ends. On Linux it waits for the signal to take effect: while the thread that
// gets it waits for the disk or a processor, the other threads go on serving.
func Pause(t testing.TB, pid int) {
	t.Helper()
	// The shell's input also ends if the test binary dies, so no process stays suspended for ever.
	resumer := exec.Command("sh", "-c", fmt.Sprintf("trap '' INT TERM; read -r _; kill -CONT %d", pid)) //nolint:gosec // a number
	input, err := resumer.StdinPipe()
	check(t, err)
	check(t, resumer.Start())
	t.Cleanup(func() {
		_ = input.Close()
		_ = resumer.Wait() // the process may have ended
	})
	check(t, kill("STOP", pid))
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
