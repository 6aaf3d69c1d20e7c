package inbox

import "sync"

// A call reaches the machine only after its counters are on the disk, and the first call of a background process has yet
// to cross its socket. The relay may admit the computer sooner. The transport would then send its list of phones alone,
// and on API Gateway the call's messages would wait for the answer to that. So the service knows when a call is on its
// way, and the transport waits for it with [Service.AfterSending].

// expectation says that a request or a notification is on its way to the machine.
type expectation struct {
	// callers counts the calls of ExpectCall that were not cancelled.
	callers int
	// held has the functions of AfterSending that wait for the call.
	held []job
}

// ExpectCall says that a request or a notification is about to begin. The expectation ends when any does, or with cancel.
// cancel may be called repeatedly, and also after that.
func (s *Service) ExpectCall() (cancel func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.expected == nil {
		s.expected = &expectation{}
	}
	e := s.expected
	e.callers++
	return sync.OnceFunc(func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		e.callers--
		if e.callers == 0 && s.expected == e {
			s.endExpectationLocked()
		}
	})
}

// callBegan ends the expectation. It must follow the call's Update, so that the call's messages precede what was held.
func (s *Service) callBegan() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.endExpectationLocked()
}

func (s *Service) endExpectationLocked() {
	if s.expected != nil && len(s.expected.held) > 0 {
		s.jobs = append(s.jobs, s.expected.held...)
		signal(s.wake)
	}
	s.expected = nil
}

// AfterSending has Run call f once the transport has all messages that the machine has made so far. If a call is
// expected, f also waits until that has begun, and for the messages that it causes at once.
func (s *Service) AfterSending(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	do := func(*sync.WaitGroup) { f() }
	if s.expected != nil {
		s.expected.held = append(s.expected.held, do)
		return
	}
	s.jobs = append(s.jobs, do)
	signal(s.wake)
}
