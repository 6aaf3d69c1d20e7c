package process

import (
	"log/slog"
	"maps"
	"os"
	"runtime/debug"
	"time"

	"github.com/fsnotify/fsnotify"

	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
)

// lookEvery is how often the process checks its socket, state and settings while it is busy, and also while it is idle
// if the system reports no file changes. It is shorter than lockWait, so that the state is released before a successor
// gives up.
const lookEvery = 5 * time.Second

var errUnreachable = &ipc.Failure{Text: "the socket of the background process was removed", Again: true}

// watch runs until the background process stops. It stops the process after the idle time, or when its socket or state
// file is gone. While the process is idle, watch waits for file notifications instead of polling, if the system has
// them.
func (s *server) watch(socket os.FileInfo) {
	var changes <-chan fsnotify.Event
	var missed <-chan error
	if w, err := fsnotify.NewWatcher(); err == nil {
		defer func() { _ = w.Close() }()
		if w.Add(s.place.RunDir()) == nil {
			changes = w.Events
			missed = w.Errors
		}
	}
	var gc gcSettings
	defer gc.pause(false)
	for s.ctx.Err() == nil {
		if now, err := os.Lstat(s.place.Socket()); err != nil || !os.SameFile(socket, now) {
			s.stop(errUnreachable)
		}
		var due <-chan time.Time
		hasWork := s.hasWork()
		s.mu.Lock()
		busy := s.calls > 0 || hasWork
		untilIdleExit := s.until.Sub(time.Now().Round(0))
		exitsWhenIdle := s.idle > 0 && !s.isKeptAlive()
		mustPoll := changes == nil && (!exitsWhenIdle || untilIdleExit > lookEvery)
		switch {
		case !busy && exitsWhenIdle && untilIdleExit <= 0:
			s.stop(errStopped)
		case busy || mustPoll:
			due = time.After(lookEvery)
		case exitsWhenIdle:
			due = time.After(untilIdleExit)
		}
		s.mu.Unlock()
		gc.pause(!busy)
		select {
		case <-due:
			s.checkFiles()
		case <-changes:
		case err := <-missed:
			slog.Debug("changes in the directory may have been missed", "error", err)
		case <-s.callsChanged:
		case <-s.ctx.Done():
		}
	}
}

// idleHeap is the memory at which garbage is collected also while no call is open, in bytes.
const idleHeap = 64 << 20

// gcSettings saves the garbage collector's settings while collection is paused.
type gcSettings struct {
	paused  bool
	percent int
	limit   int64
}

// pause turns off the collection that the runtime forces every two minutes, which would be most of an idle
// process's wake-ups.
func (c *gcSettings) pause(on bool) {
	switch {
	case on && !c.paused:
		c.limit = debug.SetMemoryLimit(idleHeap)
		c.percent = debug.SetGCPercent(-1)
	case !on && c.paused:
		debug.SetGCPercent(c.percent)
		debug.SetMemoryLimit(c.limit)
	}
	c.paused = on
}

// checkFiles stops the process if the state or the settings are no longer those that it works with.
func (s *server) checkFiles() {
	held, isFile := s.store.(*heldState)
	if !isFile {
		return
	}
	held.check()
	s.mu.Lock()
	defer s.mu.Unlock()
	if c, err := s.place.LoadConfig(); err != nil || c.Settings != s.config.Settings || !maps.Equal(c.Names, s.config.Names) {
		s.stop(errStateChanged)
	}
}
