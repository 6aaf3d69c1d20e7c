//go:build unix

package ask

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"blindpost/internal/test/harness"
)

func TestTheBackgroundProcessKeepsNothingOfItsStarter(t *testing.T) {
	t.Parallel()
	c := newComputer(t)
	p := c.pairSkaldApp("phone")
	c.stopDaemon()

	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	cmd := exec.Command(c.binary, "ask", "Starter")
	cmd.ExtraFiles = make([]*os.File, 300)
	cmd.ExtraFiles[0] = w
	cmd.ExtraFiles[299] = w
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	starter := c.launch(cmd)
	_ = w.Close()
	p.AwaitCount(1)
	pid := c.daemon()
	if err := syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL); err != nil { // the group, as a shell kills a job
		t.Fatal(err)
	}
	starter.Ends(-1)
	_ = r.SetReadDeadline(time.Now().Add(harness.Patience))
	if _, err := r.Read(make([]byte, 1)); err != io.EOF {
		t.Errorf("the starter's pipe is still open: %v", err)
	}
	p.AwaitCount(0)
	if now := c.daemon(); now != pid || pid == 0 {
		t.Errorf("the background process was %d and is %d, want the same running process", pid, now)
	}
}

func TestTheSocketIsPrivateAndMayHaveALongPath(t *testing.T) {
	t.Parallel()
	c := newComputer(t)
	c.config = filepath.Join(c.config, strings.Repeat("long", 50))
	c.pairSkaldApp("phone")
	run := c.state() + ".run"
	link := filepath.Join(t.TempDir(), "link.json")
	for path, want := range map[string]os.FileMode{run: 0o700, run + "/socket": 0o600, c.state() + ".conf": 0o600} {
		if got := must(os.Stat(path)).Mode().Perm(); got != want {
			t.Errorf("%s has mode %o, want %o", filepath.Base(path), got, want)
		}
	}
	if err := os.Symlink(c.state(), link); err != nil {
		t.Fatal(err)
	}
	c.start("notify", "--state", link, "by another name").Ends(0)
	c.start("daemon").Ends(1, "already")

	if err := os.Chmod(run, 0o770); err != nil {
		t.Fatal(err)
	}
	c.start("ask", "Who listens?").Ends(statusFailed, "mode 0700")
	if err := os.Chmod(run, 0o700); err != nil {
		t.Fatal(err)
	}
}

func TestTheBackgroundProcessEnds(t *testing.T) {
	t.Parallel()
	c := newComputer(t)
	p := c.pairSkaldApp("phone")
	c.stopDaemon()
	c.start("daemon", "--idle=1ms").Ends(0)

	daemon := c.start("daemon", "--idle=0")
	harness.Eventually(t, "its start", func() bool { return c.daemon() != 0 })
	ask := c.start("ask", "Open")
	p.AwaitCount(1)
	if err := os.Remove(c.state() + ".run/socket"); err != nil {
		t.Fatal(err)
	}
	daemon.Ends(0)
	ask.Prints("socket of the background process was removed; asking again")
	harness.Eventually(t, "the new process", func() bool { return c.calls() == 1 })
	c.stopDaemon()
	ask.Ends(statusFailed, "stopped")

	daemon = c.start("daemon", "--idle=0")
	harness.Eventually(t, "its start", func() bool { return c.daemon() != 0 })
	if err := os.RemoveAll(c.state() + ".run"); err != nil {
		t.Fatal(err)
	}
	daemon.Ends(0) // although it was idle

	if err := os.WriteFile(c.state(), []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	c.start("ask", "Damaged").Ends(statusFailed, "could not start", "damaged")
}

// Not parallel: a process that another test forks would hold the new executable open for writing.
func TestAnUpgradeReplacesTheBackgroundProcess(t *testing.T) {
	c := newComputer(t)
	p := c.pairSkaldApp("phone")
	older := c.binary
	newer := filepath.Join(t.TempDir(), "blindpost")
	if err := os.WriteFile(newer, must(os.ReadFile(older)), 0o700); err != nil {
		t.Fatal(err)
	}
	first := c.daemon()
	ask := c.start("ask", "Before the upgrade")
	p.AwaitCount(1)

	c.binary = newer
	c.start("notify", "while a request is open").Ends(0)
	if now := c.daemon(); now != first {
		t.Errorf("process %d with an open request was replaced by %d", first, now)
	}
	p.Approve("Before the upgrade")
	ask.Ends(0)
	harness.Eventually(t, "the end of the old process", func() bool { return c.daemon() == 0 })
	c.start("notify", "afterwards").Ends(0)
	second := c.daemon()

	c.binary = older
	c.start("notify", "while it is idle").Ends(0)
	if now := c.daemon(); now == second || now == 0 {
		t.Errorf("the idle process %d was followed by %d, want a new running process", second, now)
	}
}
