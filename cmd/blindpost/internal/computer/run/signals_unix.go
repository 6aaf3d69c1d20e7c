//go:build unix

package run

import (
	"os"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// ignoredAtStart has the signals that this process has inherited as ignored. It is set before main catches SIGINT.
var ignoredAtStart = ignoredSignals()

// ignoredSignals knows only of SIGHUP and SIGINT, because Go's runtime resets the others before any of our code runs.
func ignoredSignals() (ignored []os.Signal) {
	if signal.Ignored(unix.SIGHUP) {
		ignored = append(ignored, unix.SIGHUP)
	}
	if signal.Ignored(unix.SIGINT) {
		ignored = append(ignored, unix.SIGINT, unix.SIGQUIT) // a script's `&` ignores both
	}
	return ignored
}

// catchSignals catches the signals that are passed on to the command.
func catchSignals(to chan<- os.Signal) {
	signal.Notify(to, unix.SIGHUP, unix.SIGINT, unix.SIGQUIT, unix.SIGABRT, unix.SIGTERM, unix.SIGUSR1, unix.SIGUSR2, unix.SIGALRM)
}

// restoreIgnored lets a command inherit the ignored signals, as under nohup. It lasts until [catchSignals].
func restoreIgnored() {
	for _, s := range ignoredAtStart {
		signal.Ignore(s)
	}
}

// groupSignalWait is how long a sender that signals processes one by one, as systemd does, has to reach them all.
const groupSignalWait = 50 * time.Millisecond

// forwarder passes on the signals that the command has not received itself. Terminals, shells and service managers
// signal all processes of a job, and many programs take a second signal as the order to stop without cleaning up.
type forwarder struct{ sentinel *sentinel }

func newForwarder() *forwarder { return &forwarder{sentinel: startSentinel()} }

func (f *forwarder) close() { f.sentinel.stop() }

// forward handles a signal, together with those that follow it at once.
func (f *forwarder) forward(child *os.Process, first os.Signal, more <-chan os.Signal) {
	receivedAt := time.Now()
	time.Sleep(groupSignalWait)
	received := []os.Signal{first}
	for len(more) > 0 {
		received = append(received, <-more)
	}
	previous := f.sentinel
	f.sentinel = startSentinel()
	toGroup, isKnown := previous.signalNear(receivedAt)

	ownGroup, _ := unix.Getpgid(0)
	childGroup, _ := unix.Getpgid(child.Pid) // timeout(1), for one, makes a group of its own
	for _, s := range received {
		reachedGroup := s == toGroup
		if s == unix.SIGQUIT || (s == unix.SIGINT && !isKnown) {
			reachedGroup = isForeground(ownGroup) // then the keyboard has most likely sent it
		}
		if !reachedGroup || childGroup != ownGroup {
			_ = child.Signal(s) // it may have ended
		}
	}
}

func isForeground(group int) bool {
	tty, err := os.Open("/dev/tty")
	if err != nil {
		return false
	}
	defer tty.Close()
	foreground, err := unix.IoctlGetInt(int(tty.Fd()), unix.TIOCGPGRP)
	return err == nil && foreground == group
}

// endBy ends this process by the signal that has ended the command: a shell leaves its loop only after a real
// SIGINT, and systemd takes a real SIGTERM for a clean stop. For other signals Go would print a stack trace, so it
// returns.
func endBy(s syscall.Signal) {
	if s == unix.SIGHUP || s == unix.SIGINT || s == unix.SIGTERM {
		signal.Reset(s)
		if unix.Kill(os.Getpid(), s) == nil {
			time.Sleep(time.Second) // the first process of a container survives it
		}
	}
}
