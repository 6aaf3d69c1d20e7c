package process

import (
	"os"

	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
)

// A process that a command has started dials the relay before it has read that command's call, which saves time. The relay
// may admit it before the call arrives. So the inbox expects a call, until the first shows whether it has a message for the
// phones.

// connectAtStart starts the session of the stored settings. It must run before the process listens.
func (s *server) connectAtStart() error {
	sess, err := s.newSession(s.config.Settings)
	if err != nil {
		return err
	}
	if os.Getenv(ipc.SpawnedVariable) != "" {
		s.cancelExpectation = sess.inbox.ExpectCall()
	}
	s.run(sess)
	s.session = sess
	return nil
}

// stopExpecting is for a call that begins no request or notification, or has ended.
func (s *server) stopExpecting() {
	if s.cancelExpectation != nil {
		s.cancelExpectation()
	}
}
