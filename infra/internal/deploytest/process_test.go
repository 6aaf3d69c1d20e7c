//go:build others && linux

package deploytest

import (
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"blindpost/internal/test/harness"
)

// waitTimeout bounds each wait. Only a test that fails waits that long.
const waitTimeout = 10 * time.Minute

// start runs a program with no other variables than env. At the end of the test it is killed with all its children.
func start(t *testing.T, env []string, program string, args ...string) *harness.Process {
	t.Helper()
	return logOnFailure(t, startUnlogged(t, env, program, args...))
}

// startUnlogged is start for a command whose end the caller checks at once. Cleanups run in reverse order, so the
// output of all earlier commands would follow a failure and push it out of a log's excerpt.
func startUnlogged(t *testing.T, env []string, program string, args ...string) *harness.Process {
	t.Helper()
	return launch(t, harness.StartMerged, syscall.SysProcAttr{Setpgid: true}, env, program, args...)
}

// startInTerminal is start for a program whose /dev/tty is a terminal that the test types into.
func startInTerminal(t *testing.T, env []string, program string, args ...string) *harness.Process {
	t.Helper()
	p := launch(t, harness.StartInTerminal, syscall.SysProcAttr{Setsid: true, Setctty: true}, env, program, args...)
	return logOnFailure(t, p)
}

func logOnFailure(t *testing.T, p *harness.Process) *harness.Process {
	t.Cleanup(func() {
		if t.Failed() && !*screens {
			t.Log(p)
		}
	})
	return p
}

func launch(t *testing.T, run func(testing.TB, *exec.Cmd) *harness.Process, group syscall.SysProcAttr, env []string, program string, args ...string) *harness.Process {
	t.Helper()
	cmd := exec.Command(program, args...)
	cmd.Env = append([]string{}, env...)
	// Pdeathsig ends it also when the test is interrupted and runs no cleanup.
	group.Pdeathsig = syscall.SIGKILL
	cmd.SysProcAttr = &group
	cmd.WaitDelay = time.Second
	p := run(t, cmd)
	p.Patience = waitTimeout
	t.Cleanup(func() {
		if !p.Ended() { // otherwise its id may belong to another process by now
			_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
			<-p.Done()
		}
		if *screens {
			t.Log(p)
		}
	})
	return p
}

// wantNarrow checks that the output fits 80 columns. Only a single word, such as an ARN, may be longer.
func wantNarrow(t *testing.T, p *harness.Process) {
	t.Helper()
	for line := range strings.SplitSeq(p.Output.String(), "\n") {
		if len(line) > 80 && len(strings.Fields(line)) > 1 {
			t.Errorf("%q has printed a line of %d columns: %s", p.Cmd.Args, len(line), line)
		}
	}
}
