//go:build agents && linux

package codingagents

import (
	"flag"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"blindpost/internal/test/harness"

	"blindpost/internal/test/rig"
	"blindpost/shared/standalone"
)

var (
	blindpost = flag.String("blindpost", "", "the binary under test")
	agentsDir = flag.String("agents", "", "the directory with links to claude, codex, opencode and v2/opencode")
	rootDir   = flag.String("root", "", "the directory that a test gives to its copy in the namespaces")
)

const (
	// waitTimeout is how long a test waits for what must happen. Only tests that fail wait so long.
	waitTimeout = 3 * time.Minute
	dummyKey    = "dummy-key-for-a-scripted-model"
	// shortIdle is --idle where a test waits for it. With longIdle the user stays at the desk until `blindpost away`.
	shortIdle = 5 * time.Second
	longIdle  = "--idle=1h"
)

// impatient are the hook flags with which the phone rings for anything that is left alone for shortIdle.
var impatient = []string{"--idle=" + shortIdle.String(), "--finished-after=" + shortIdle.String()}

// isolation is the shell script that prepares a test's Linux namespaces. It brings up loopback, and
// mounts private pseudoterminals so that one test's keystrokes do not count as user activity in
// another.
const isolation = `set -e
ip link set lo up
mount -t devpts -o newinstance,ptmxmode=0666 devpts /dev/pts
mount --bind /dev/pts/ptmx /dev/ptmx
env -i PATH=/usr/bin:/bin "$@"
exit`

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// isolate re-executes the current test in new user, network and PID namespaces, and calls scenario
// there. The flag -root marks the inner run.
func isolate(t *testing.T, scenario func(*computer)) {
	if *rootDir != "" {
		if all := must(net.Interfaces()); len(all) != 1 || all[0].Flags&net.FlagLoopback == 0 {
			t.Fatalf("the network has more than loopback: %v", all)
		}
		scenario(newComputer(t))
		return
	}
	t.Parallel()
	if *blindpost == "" || *agentsDir == "" {
		t.Fatal("run this with `make test-agents`")
	}
	root := must(os.MkdirTemp("/tmp", "agents")) // short, for the sockets in it
	defer os.RemoveAll(root)
	cmd := exec.Command("unshare", "--map-root-user", "--net", "--pid", "--fork", "--kill-child", "--mount-proc", "sh", "-c", isolation, "sh",
		must(os.Executable()), "-test.run=^"+t.Name()+"$", "-test.v", "-root", root, "-blindpost", *blindpost, "-agents", *agentsDir)
	cmd.Env = []string{"PATH=/usr/bin:/bin:/usr/sbin:/sbin"}
	out, err := cmd.CombinedOutput()
	t.Logf("%s", out)
	if err != nil || !strings.Contains(string(out), "--- PASS: "+t.Name()) {
		t.Fatalf("the isolated run did not pass (exit error: %v); see its output above", err)
	}
}

// computer is a user's machine with a relay, a model and a paired phone.
type computer struct {
	*testing.T
	root, home, project string
	env                 []string
	relay               *rig.Relay
	model               *model
	phone               *phone
	terminals           []*terminal
	started             time.Time
}

func newComputer(t *testing.T) *computer {
	root := *rootDir
	c := &computer{T: t, root: root, home: root + "/home", project: root + "/shop", model: newModel(t), started: time.Now()}
	c.env = []string{"HOME=" + c.home, "TMPDIR=" + root + "/tmp", "PATH=" + *agentsDir + ":/usr/bin:/bin", "TERM=xterm-256color", "LANG=C.UTF-8", "SHELL=/bin/bash", "CLAUDE_CODE_TMPDIR=" + root + "/tmp"}
	for _, dir := range []string{c.home, c.project, root + "/tmp"} {
		must(0, os.Mkdir(dir, 0o700))
	}
	c.run("git", "init", "-q")
	limits := rig.OpenLimits()
	limits.Relay.MessagesPerMinute = 0
	c.relay = rig.InProcess(t, standalone.Config{Limits: limits})
	pairPhone(c)
	t.Cleanup(func() { _ = c.command(*blindpost, "daemon", "stop").Run() })
	return c
}

// step names the next part of a scenario in its log.
func (c *computer) step(what string) {
	c.Helper()
	c.Logf("%3.0f s: %s", time.Since(c.started).Seconds(), what)
}

func (c *computer) command(args ...string) *exec.Cmd {
	cmd := exec.Command("env", args...) // which looks the program up in the computer's PATH
	cmd.Env = c.env
	cmd.Dir = c.project
	return cmd
}

// start runs a command without a terminal and without input.
func (c *computer) start(args ...string) *harness.Process {
	p := harness.StartMerged(c, c.command(args...)).Input("")
	p.Patience = waitTimeout
	return p
}

func (c *computer) run(args ...string) string {
	c.Helper()
	return c.start(args...).Ends(0).Output.String()
}

// background starts a command, and returns a function that waits for its success and returns its output.
func (c *computer) background(args ...string) (wait func() string) {
	p := c.start(args...)
	c.Cleanup(func() {
		if c.Failed() {
			c.Log(p)
		}
	})
	return func() string {
		c.Helper()
		c.await("the end of "+args[0], p.Ended)
		return p.Ends(0).Output.String()
	}
}

func (c *computer) blindpost(args ...string) string {
	c.Helper()
	return c.run(append([]string{*blindpost}, args...)...)
}

func (c *computer) write(path, content string) {
	must(0, os.MkdirAll(filepath.Dir(path), 0o700))
	must(0, os.WriteFile(path, []byte(content), 0o600))
}

// read returns a file of the project, and "" if it is missing.
func (c *computer) read(name string) string {
	content, _ := os.ReadFile(filepath.Join(c.project, name))
	return string(content)
}

func (c *computer) exists(name string) bool {
	_, err := os.Stat(filepath.Join(c.project, name))
	return err == nil
}

// ran waits for the file that a call makes.
func (c *computer) ran(name string) {
	c.Helper()
	c.await("the file "+name, func() bool { return c.exists(name) })
}

func (c *computer) notRun(name string) {
	c.Helper()
	if c.exists(name) {
		c.fail("the call that makes %s has run", name)
	}
}

func (c *computer) told(text string) {
	c.Helper()
	c.await("the model to be told "+text, func() bool { return c.model.heard(text) })
}

// hooks returns the command lines of the hooks that are running.
func (c *computer) hooks() (lines []string) {
	for _, path := range must(filepath.Glob("/proc/[0-9]*/cmdline")) {
		if line, _ := os.ReadFile(path); strings.HasPrefix(string(line), *blindpost+"\x00hook\x00") {
			lines = append(lines, strings.ReplaceAll(string(line), "\x00", " "))
		}
	}
	return lines
}

// quiet waits until no hook runs and no card is open.
func (c *computer) quiet() {
	c.Helper()
	c.await("the end of all hooks and cards", func() bool { return len(c.hooks()) == 0 && len(c.phone.Requests()) == 0 })
}

func (c *computer) await(what string, holds func() bool) {
	c.Helper()
	for deadline := time.Now().Add(waitTimeout); !holds(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(deadline) {
			c.fail("timed out waiting for %s", what)
		}
	}
}

func (c *computer) fail(format string, args ...any) {
	c.Helper()
	for _, term := range c.terminals {
		c.Logf("terminal %s:\n%s", term.name, term.screen())
	}
	c.Logf("hooks: %q\nphone: %v", c.hooks(), c.phone)
	c.Fatalf(format, args...)
}
