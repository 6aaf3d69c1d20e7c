package ask

import (
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"blindpost/internal/test/harness"
)

func TestAJobOutlivesItsTerminal(t *testing.T) {
	t.Parallel()
	c := newComputer(t)
	app := c.pair("phone")
	person, terminal := harness.OpenTerminal(t)
	defer terminal.Close()
	start := func(script string) *harness.Process {
		cmd := exec.Command("sh", "-c", `exec "$0" run sh -c "$1" >&3`, c.binary, script)
		cmd.ExtraFiles = []*os.File{terminal}
		return c.launch(cmd)
	}
	const job = `echo ready >&2; read line; seq 99999 && echo finished`
	const report = `high|Failed: sh|Exit status 125 .*output was lost.*finished\nready`
	p := start(job)
	p.Prints("ready")
	person.Close()
	p.Input("\n").Ends(125)
	wantReport(t, app, report)

	// The terminal is closed before run starts.
	start(job).Input("\n").Ends(125)
	wantReport(t, app, report)

	// A process that the job has left behind writes when run has ended.
	gate := filepath.Join(t.TempDir(), "gate")
	ok(t, syscall.Mkfifo(gate, 0o600))
	p = start(`(cat '` + gate + `'; seq 99999 && touch '` + gate + `.done') 2>&1 &`)
	p.Ends(0)
	ok(t, os.WriteFile(gate, nil, 0o600))
	harness.Eventually(t, "the end of the process", func() bool {
		_, err := os.Stat(gate + ".done")
		return err == nil
	})
}

func TestASignalToTheGroupReachesTheJobOnce(t *testing.T) {
	t.Parallel()
	c := newComputer(t)
	const job = `trap 'echo term' TERM; trap 'ending=1' USR1; echo ready; until [ "$ending" ]; do sleep 0.05; done; exit 9`
	for _, wrapper := range []string{"env", "setsid"} { // setsid takes the job out of the group
		cmd := exec.Command(c.binary, "run", wrapper, "sh", "-c", job)
		cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
		p := c.launch(cmd)
		p.Prints("ready")
		ok(t, syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM))
		p.Prints("term")
		p.Signal(syscall.SIGUSR1)
		p.Ends(9).WantStdout("ready\nterm\n")
	}
}
