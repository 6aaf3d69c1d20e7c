package process

import (
	"log/slog"

	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
	"blindpost/internal/app/inbox"
)

// The outbox is the file in which queued notifications wait until the relay has accepted them.

// attachOutbox loads the outbox into the session, and has the session save its changes there. It does nothing if that has
// already happened, or if there is no path for an outbox.
func (s *server) attachOutbox(sess *session, dir string) {
	s.outboxMu.Lock()
	defer s.outboxMu.Unlock()
	path := s.place.OutboxPath(dir)
	if path == "" || s.outboxOf == sess {
		return
	}
	s.outboxOf = sess
	s.outboxPath = path
	file, wasDamaged, err := statefile.OpenOutbox(path)
	if wasDamaged {
		slog.Warn("the outbox is damaged, and only its intact entries are kept", "file", path)
	}
	s.outboxErr = err
	if err != nil {
		sess.inbox.Keep(inbox.Snapshot{}, func(inbox.Snapshot) error { return err })
		return
	}
	sess.inbox.Keep(file.Saved, file.Write)
}

// outboxHasWork reports whether notifications wait, will ring again or have yet to be removed from the disk, which
// keeps the process alive.
func (s *server) outboxHasWork() bool {
	s.mu.Lock()
	current := s.session
	s.mu.Unlock()
	if current == nil {
		return false
	}
	status := current.inbox.Outbox()
	return status.Waiting > 0 || status.Repeating > 0 || current.inbox.HasStaleBacklog()
}

// outboxIsUnsaved reports whether the outbox has work that its file lacks, as the repeats of a secret's notifications.
func (s *server) outboxIsUnsaved() bool {
	s.outboxMu.Lock()
	sess := s.outboxOf
	hasFile := sess != nil && s.outboxErr == nil
	s.outboxMu.Unlock()
	if hasFile {
		return sess.inbox.HasStaleBacklog()
	}
	return s.outboxHasWork()
}

func (s *server) outbox(sess *session) *ipc.Outbox {
	o := &ipc.Outbox{OutboxStatus: sess.inbox.Outbox(), CheckIns: s.checkIns.retrying()}
	s.outboxMu.Lock()
	defer s.outboxMu.Unlock()
	if s.outboxErr != nil {
		o.Fault = "the outbox cannot be used: " + s.outboxErr.Error()
	} else if s.outboxPath != "" {
		o.Fault = statefile.DamageFault(s.outboxPath)
	}
	return o
}

// warnOfDamage tells a caller of damage to the outbox that no caller has heard of.
func (s *server) warnOfDamage(c caller) {
	s.outboxMu.Lock()
	path := s.outboxPath
	s.outboxMu.Unlock()
	if path == "" || !statefile.ClaimDamageReport(path) {
		return
	}
	if fault := statefile.DamageFault(path); fault != "" {
		c.reply(ipc.Reply{Warning: &ipc.Warning{Problem: ipc.OutboxFault, Text: fault}})
	}
}
