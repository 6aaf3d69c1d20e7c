package sqstest

import "time"

// Advance shortens every delay and visibility timeout by d, for a caller that advances the clock of its functions. A message
// that a function is still handling can come again, as after a pause of that length.
func (s *Server) Advance(d time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, q := range s.queues {
		for _, m := range q.messages {
			m.visible = m.visible.Add(-d)
		}
		q.signal()
	}
}
