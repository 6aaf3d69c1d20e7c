package chaos

import (
	"testing"
	"time"
)

// The relay's process is suspended for longer than the idle timeout, as when a laptop sleeps. When it
// resumes it must not close its connections as idle, and messages that were sent meanwhile must
// arrive.
func testStopped(t *testing.T, u *run) {
	s := u.newScenario(t, t.TempDir(), "--ping-interval", "1s", "--idle-timeout", "5s")
	s.relay.Serve()
	const phonesN = 40
	h := s.newGroups(1, phonesN)[0]
	agent := s.mustConnect(h.agent, dialOptions{})
	for _, ph := range h.phones {
		s.mustConnect(ph, dialOptions{})
	}
	for range 3 {
		if err := pause(&s.relay.Process); err != nil {
			t.Fatal("cannot stop a process: ", err)
		}
		time.Sleep(12 * time.Second)
		var messages []Message
		for _, ph := range h.phones {
			messages = append(messages, s.ledger.Write(h.agent.id, ph.id, false))
		}
		sent := make(chan error, 1)
		go func() { sent <- agent.post(400, messages...) }()
		if err := resume(&s.relay.Process); err != nil {
			t.Fatal(err)
		}
		if err := <-sent; err != nil {
			t.Fatalf("failed to send: %v", err)
		}
		if _, err := agent.barrier(); err != nil {
			t.Fatalf("the agent's connection has ended: %v", err)
		}
		s.ledger.accept(messages...)
		s.wantAllArrived()
		time.Sleep(3 * time.Second)
		if n := s.relay.peek().one(t, "blindpost_sockets"); n != phonesN+1 {
			t.Errorf("after the resume %v connections of %d are left", n, phonesN+1)
		}
	}
	s.wantAudit()
	s.relay.scrape()
}
