package scenarios

import (
	"bytes"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"testing"
)

// On a full disk, each command fails and changes nothing, and it works once there is room again.
// The file size limit applies to a whole process, so the test runs in a child process.
func TestAdmin_FullDisk(t *testing.T) {
	const child = "SCENARIO_ON_A_FULL_DISK"
	if os.Getenv(child) == "" {
		t.Parallel()
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestAdmin_FullDisk$", "-test.v")
		cmd.Env = append(os.Environ(), child+"=1")
		if out, err := cmd.CombinedOutput(); err != nil || !bytes.Contains(out, []byte("--- PASS")) {
			t.Errorf("the child process did not pass (%v): %s", err, out)
		}
		return
	}
	signal.Ignore(syscall.SIGXFSZ)
	inBubble(t, func(t *testing.T, w *world) {
		w.Loud = true
		w.Failing = true
		for name, c := range writeCommands {
			r, done := w.caseFor(name)
			whileFull(t, func() {
				if _, err := c.do(w.operator(), t.Context(), r); err == nil || done() {
					t.Errorf("%s on a full disk: %v, done: %v; want an error and no effect", name, err, done())
				}
				if _, err := w.operator().Compact(t.Context()); err == nil {
					t.Error("Compact succeeded on a full disk, want an error")
				}
				w.WantAgrees()
			})
			if _, err := c.do(w.operator(), t.Context(), r); err != nil || !done() {
				t.Errorf("%s with room again: %v, done: %v; want success", name, err, done())
			}
		}
		w.Restart()
		w.WantAgrees()
		if files, err := os.ReadDir(w.Cfg.DataDir); err != nil || len(files) != 1 {
			t.Errorf("ReadDir of the data folder = %v, %v, want only the database", files, err)
		}
	})
}

func whileFull(t *testing.T, do func()) {
	t.Helper()
	var was syscall.Rlimit
	err := syscall.Getrlimit(syscall.RLIMIT_FSIZE, &was)
	if err == nil {
		err = syscall.Setrlimit(syscall.RLIMIT_FSIZE, &syscall.Rlimit{Max: was.Max})
	}
	if err == nil {
		do()
		err = syscall.Setrlimit(syscall.RLIMIT_FSIZE, &was)
	}
	if err != nil {
		t.Fatal(err)
	}
}
