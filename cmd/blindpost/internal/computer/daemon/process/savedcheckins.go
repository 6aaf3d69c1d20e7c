package process

import (
	"log/slog"
	"time"
)

// The check-ins that wait for the relay are kept in a file. So the next process takes them over, whether this one ends
// for an upgrade, a signal or a reboot. Those of a secret are not: its job may run on a shared machine, and the next job
// there may come days after other machines have checked in.

// resumePause is how long a check-in of the last process waits for this one to connect, before its first attempt.
const resumePause = time.Second

// resumeCheckIns retries the check-ins that the last process has left.
func (s *server) resumeCheckIns() {
	waiting, err := s.place.LoadCheckIns()
	if err != nil {
		slog.Warn("failed to read the waiting check-ins", "error", err)
	}
	for _, w := range waiting {
		update, _ := s.checkIns.begin(w.CheckIn.Name)
		update.WaitingCheckIn = w
		s.retryInBackground(update, resumePause)
	}
	s.saveCheckIns()
}

// saveCheckIns writes the check-ins that are retried. The end of the process ends their attempts, and must leave them
// in the file.
func (s *server) saveCheckIns() {
	s.checkInsFileMu.Lock()
	defer s.checkInsFileMu.Unlock()
	waiting := s.checkIns.waiting()
	if s.ctx.Err() != nil {
		return
	}
	saved := waiting
	if s.place.IsSecret() {
		saved = nil
	}
	err := s.place.SaveCheckIns(saved)
	if err != nil {
		saved = nil
		slog.Warn("failed to save the waiting check-ins", "error", err)
	}
	s.hasUnsavedCheckIns.Store(len(saved) < len(waiting))
}
