//go:build agents && linux

package codingagents

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// tmux returns a command for this computer's own server. The default socket is shared with the whole machine.
func (c *computer) tmux(args ...string) []string {
	return append([]string{"tmux", "-S", c.root + "/tmux", "-f", "/dev/null"}, args...)
}

// terminal is an agent in a session of tmux, to which a person has attached.
type terminal struct {
	*computer
	name string
	// keyboard is the master side of the user's pseudoterminal. Writing to it simulates typing.
	keyboard *os.File
}

func (c *computer) open(args ...string) *terminal {
	term := &terminal{computer: c, name: fmt.Sprint("t", len(c.terminals))}
	c.terminals = append(c.terminals, term)
	c.run(append(c.tmux("new-session", "-d", "-s", term.name, "-x", "120", "-y", "50", "env"), args...)...)
	c.run(c.tmux("set", "-g", "escape-time", "0", ";", "set", "-g", "status", "off", ";", "set", "-g", "focus-events", "on")...)
	// A server that ends with its last session can take the next one with it.
	c.run(c.tmux("set", "-s", "exit-empty", "off")...)
	term.attach()
	return term
}

// attach runs a client of tmux on a new pseudoterminal, as a terminal emulator or sshd would.
func (t *terminal) attach() {
	t.keyboard = must(os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0))
	fd := int(t.keyboard.Fd())
	must(0, unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0))
	must(0, unix.IoctlSetWinsize(fd, unix.TIOCSWINSZ, &unix.Winsize{Row: 50, Col: 120}))
	near := must(os.OpenFile(fmt.Sprint("/dev/pts/", must(unix.IoctlGetInt(fd, unix.TIOCGPTN))), os.O_RDWR|unix.O_NOCTTY, 0))
	defer near.Close()
	client := t.command(t.tmux("attach", "-t", t.name)...)
	client.Stdin = near
	client.Stdout = near
	client.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	must(0, client.Start())
	go func() { _, _ = io.Copy(io.Discard, t.keyboard) }()
	go func() { _ = client.Wait() }()
	t.await("the client of tmux", func() bool { return t.run(t.tmux("list-clients", "-t", t.name)...) != "" })
}

func (t *terminal) screen() string {
	out, _ := t.command(t.tmux("capture-pane", "-p", "-t", t.name)...).CombinedOutput()
	return strings.TrimSpace(string(out))
}

func (t *terminal) shows(text string) {
	t.Helper()
	t.await("the terminal to show "+text, func() bool { time.Sleep(100 * time.Millisecond); return strings.Contains(t.screen(), text) })
}

// keys has what a terminal sends for the keys and events that have a name.
var keys = map[string]string{"Enter": "\r", "Escape": "\x1b", "BSpace": "\x7f", "BTab": "\x1b[Z", "FocusOut": "\x1b[O"}

// press sends a key or a text as a person at the keyboard would.
func (t *terminal) press(key string) { must(t.keyboard.WriteString(cmp.Or(keys[key], key))) }

// script sends a key as a program would, through tmux.
func (t *terminal) script(key string) { t.run(t.tmux("send-keys", "-t", t.name, key)...) }

// pressUntil repeats a key until it has an effect: agents ignore keys that come right after a dialog or a text.
func (t *terminal) pressUntil(key, what string, holds func() bool) {
	t.Helper()
	next := time.Now().Add(600 * time.Millisecond)
	t.await(what, func() bool {
		if holds() {
			return true
		}
		if time.Now().After(next) {
			t.press(key)
			next = time.Now().Add(6 * time.Second)
		}
		return false
	})
}

// dismiss presses a key until a text has left the screen.
func (t *terminal) dismiss(text, key string) {
	t.Helper()
	t.shows(text)
	t.pressUntil(key, "the end of the dialog "+text, func() bool { return !strings.Contains(t.screen(), text) })
}

// start types the name of a task.
func (t *terminal) start(k *task) *task {
	t.Helper()
	t.press("do " + k.name)
	t.shows("do " + k.name)
	t.pressUntil("Enter", "the start of "+k.name, func() bool { return t.model.heard("do " + k.name) })
	return k
}

// kill ends the agent without letting it clean up.
func (t *terminal) kill() {
	t.run("sh", "-c", "kill -9 "+t.run(t.tmux("display-message", "-p", "-t", t.name, "#{pane_pid}")...))
}

// keepTyping types into another terminal until stop is called.
func (c *computer) keepTyping() (stop func()) {
	other := c.open("cat")
	done := make(chan struct{})
	var typing sync.WaitGroup
	typing.Go(func() {
		for {
			other.press("Enter")
			select {
			case <-done:
				return
			case <-time.After(500 * time.Millisecond):
			}
		}
	})
	return func() { close(done); typing.Wait() }
}

// startAndLeave starts a task whose first call comes when no key has been pressed for shortIdle.
func (t *terminal) startAndLeave(k *task) {
	t.Helper()
	k.gate = make(chan struct{})
	t.start(k)
	time.Sleep(shortIdle + 8*time.Second) // Linux updates a terminal's access time only every 8 s
	close(k.gate)
}
