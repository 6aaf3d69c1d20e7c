package presence

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"blindpost/cmd/blindpost/internal/cli"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// pseudoterminal returns a new terminal, and a function that lets it read input.
func pseudoterminal(t *testing.T) (path string, input func()) {
	keyboard := must(os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0))
	t.Cleanup(func() { _ = keyboard.Close() })
	must(0, unix.IoctlSetPointerInt(int(keyboard.Fd()), unix.TIOCSPTLCK, 0))
	path = fmt.Sprint("/dev/pts/", must(unix.IoctlGetInt(int(keyboard.Fd()), unix.TIOCGPTN)))
	terminal := must(os.OpenFile(path, os.O_RDWR|unix.O_NOCTTY, 0))
	t.Cleanup(func() { _ = terminal.Close() })
	return path, func() {
		must(keyboard.WriteString("\n"))
		must(terminal.Read(make([]byte, 1)))
	}
}

type fixedDesktop desktopState

func (d fixedDesktop) state() desktopState { return desktopState(d) }
func (fixedDesktop) close()                {}

// watchOnly watches one terminal, and no other of this machine.
func watchOnly(t *testing.T, terminal string, kind terminalKind, state desktopState) *Watch {
	w := Start(cli.Env{}, t.TempDir(), Processes{{PID: os.Getpid(), Terminal: terminal}})
	w.desktop = fixedDesktop(state)
	w.classify = func() map[string]terminalKind { return map[string]terminalKind{terminal: kind} }
	return w
}

func TestAKeyRightAfterAnotherIsSeen(t *testing.T) {
	path, press := pseudoterminal(t)
	press()
	w := watchOnly(t, path, direct, desktopState{})
	if !w.Untouched() || !w.Key().IsZero() || w.Ended() {
		t.Fatalf("at the start it sees keys: %v, the last at %v, want no input seen yet", w.SeesKeys(), w.Key())
	}
	if idle, known := w.Idle(time.Hour); idle || !known {
		t.Errorf("Idle = %v, %v, want false, true", idle, known)
	}
	press()
	if w.Key().IsZero() || w.Returned() {
		t.Errorf("after one read the key is at %v, and returned is %v, want a time and false", w.Key(), w.Returned())
	}
	w.lastKey = w.lastKey.Add(-burst)
	press()
	if !w.Returned() {
		t.Error("a second key was not seen")
	}
}

// The kernel dates input by a clock that lags by up to a tick, so it may still be in the previous period.
func TestAKeyIsSeenAtTheEndOfTheKernelsPeriod(t *testing.T) {
	path, press := pseudoterminal(t)
	press()
	nextPeriod := time.Now().Truncate(keyResolution).Add(keyResolution)
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(nextPeriod))
		w := watchOnly(t, path, direct, desktopState{})
		press()
		if w.Untouched() {
			t.Error("the key was not seen")
		}
	})
}

func TestWhoseInputItIs(t *testing.T) {
	hourAgo := time.Now().Add(-time.Hour)
	for name, c := range map[string]struct {
		kind            terminalKind
		desktop         desktopState
		key, idle, away bool
	}{
		"a script's keys":             {kind: multiplexed, idle: true},
		"a focus event":               {kind: windowed, desktop: desktopState{lastInput: hourAgo}, idle: true},
		"a focus event, with logind":  {kind: windowed, desktop: desktopState{idleSince: hourAgo}, idle: true},
		"a key at the desktop":        {kind: windowed, desktop: desktopState{lastInput: time.Now().Add(time.Hour)}, key: true},
		"a desktop that tells little": {kind: windowed, key: true},
		"a screen just locked":        {kind: windowed, desktop: desktopState{locked: true, lastInput: time.Now()}, idle: true, away: true},
		"SSH beside a locked screen":  {kind: direct, desktop: desktopState{locked: true, lastInput: hourAgo}, key: true},
	} {
		path, input := pseudoterminal(t)
		w := watchOnly(t, path, c.kind, c.desktop)
		input()
		idle, _ := w.Idle(10 * time.Minute)
		key := !w.Key().IsZero()
		away := w.Away(10 * time.Minute)
		if key != c.key || idle != c.idle || away != c.away || w.Untouched() {
			t.Errorf("%s: key %v, idle %v, away %v, untouched %v, want %v, %v, %v, false", name, key, idle, away, w.Untouched(), c.key, c.idle, c.away)
		}
	}
}

func TestKindsOfTerminals(t *testing.T) {
	running := func(environ ...string) int {
		cmd := exec.CommandContext(t.Context(), "cat")
		cmd.Env = append(environ, "A=1")
		in, out := must(cmd.StdinPipe()), must(cmd.StdoutPipe())
		must(0, cmd.Start())
		t.Cleanup(func() { _ = cmd.Wait() })
		must(in.Write([]byte{0}))
		must(out.Read(make([]byte, 1))) // its environment is in place now
		return cmd.Process.Pid
	}
	all := Processes{
		{PID: -1, Args: []string{"tmux: server"}},
		{PID: running("DISPLAY=:0"), Parent: -1, Terminal: "pane"},
		{PID: running("WAYLAND_DISPLAY=wayland-0"), Terminal: "window"},
		{PID: running("DISPLAY=localhost:10", "SSH_CONNECTION=a"), Terminal: "ssh"},
		{PID: running(), Terminal: "after su", Args: []string{"/usr/bin/tmux", "attach"}},
		{PID: running(), Terminal: "another user's"},
	}
	want := map[string]terminalKind{"pane": multiplexed, "window": windowed, "ssh": direct, "after su": direct}
	if got := classifyTerminals(all, []string{"pane", "window", "ssh"}); !maps.Equal(got, want) {
		t.Errorf("classifyTerminals = %v, want %v", got, want)
	}
}

func TestAnAgentHasEndedBeforeItsParentWaitsForIt(t *testing.T) {
	// The name must not pass for the state, which follows it in /proc.
	program := t.TempDir() + "/a) Z ("
	must(0, os.Symlink("/bin/sh", program))
	agent := exec.CommandContext(t.Context(), program)
	agent.Args[0] = "sh"
	must(agent.StdinPipe())
	must(0, agent.Start())
	pid := agent.Process.Pid
	w := Start(cli.Env{}, t.TempDir(), Processes{{PID: pid}})
	signal := func(s os.Signal, change int) {
		must(0, agent.Process.Signal(s))
		var err error = unix.EINTR
		for errors.Is(err, unix.EINTR) {
			err = unix.Waitid(unix.P_PID, pid, new(unix.Siginfo), change|unix.WNOWAIT, nil)
		}
		must(0, err)
	}

	signal(unix.SIGSTOP, unix.WSTOPPED)
	if w.Ended() {
		t.Error("a suspended agent has ended, want Ended to be false")
	}
	signal(unix.SIGKILL, unix.WEXITED)
	if !w.Ended() {
		t.Error("a zombie has not ended, want Ended to be true")
	}
	_ = agent.Wait()
	if !w.Ended() {
		t.Error("an agent that is gone has not ended, want Ended to be true")
	}
}

func TestAwayAndBack(t *testing.T) {
	state := t.TempDir() + "/state"
	e := cli.Env{Stdout: io.Discard, Stderr: io.Discard}
	w := Start(e, Dir(state), nil)
	away := Away(func(cli.Env) []string { return nil })
	for _, c := range []struct {
		run    cli.RunFunc
		args   string
		status int
		away   bool
	}{{away, "soon", 2, false}, {away, "", 0, true}, {RunBack, "", 0, false}, {away, "1d", 0, true}, {away, "0s", 2, true}} {
		if got := c.run(t.Context(), e, append(strings.Fields(c.args), "--state", state)); got != c.status || w.Away(time.Hour) != c.away {
			t.Errorf("after %q the status is %d, and away is %v, want %d and %v", c.args, got, w.Away(time.Hour), c.status, c.away)
		}
	}
	if readOverride(Dir(state)).isAway(time.Now().Add(25 * time.Hour)) {
		t.Error("away lasts beyond its time")
	}
}
