package relay_test

import (
	"testing"
	"time"

	"blindpost/shared/gateway"
)

// API Gateway refuses posts to a phone that does not read. A frame of the agent that fails for
// that would come again and again, and keep all its frames to other phones waiting.
func TestSlowReaderDoesNotFailALiveMessage(t *testing.T) {
	s := begin(t, distributed)
	agent, phone := s.bothOnline()
	s.front.before = func(to gateway.Conn) error {
		if to == phone.id {
			return errTrouble
		}
		return nil
	}
	for _, words := range []string{"one", "two"} {
		if err := s.deliver(agent, message(actors[1].pub, []byte(words), true), words); err != nil {
			t.Fatal(err)
		}
	}
	s.front.before = nil
	s.later(10 * time.Second)
	wantHeard(t, phone, "one", "two")
}
