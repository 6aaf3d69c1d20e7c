package chaos

import (
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

// The last sync of a commit fails, although the commit has been written. The relay detects that,
// syncs again and continues. The sender gets no error, and the connected phone receives the message
// at once and in order.
func testHalfCommit(t *testing.T, u *run) {
	began := time.Now()
	s := u.newScenario(t, t.TempDir())
	h := &diskFaults{binary: u.binary}
	h.apply(s.relay)
	s.relay.Serve()
	g := s.newGroups(1, 1)[0]
	phone := s.mustConnect(g.phones[0], dialOptions{})
	t.Cleanup(phone.w.abort)
	rounds := shortOrFull(5, 20)
	for range rounds {
		agent := s.mustConnect(g.agent, dialOptions{})
		if _, err := agent.barrier(); err != nil { // waits for the writes of the login
			t.Fatalf("%s: waiting for the login to finish: %v", g.agent, err)
		}
		s.eventually("everything is confirmed", func() bool { return s.unconfirmed.Load() == 0 })
		var waits atomic.Int64
		h.set(func(call uintptr) (time.Duration, syscall.Errno) {
			if isSync(call) && waits.Add(1) == 2 {
				return 0, syscall.EIO
			}
			return 0, 0
		})
		half := s.ledger.Write(g.agent.id, g.phones[0].id, false)
		if err := agent.post(300, half); err != nil {
			t.Fatalf("%s: sending the first message: %v", g.agent, err)
		}
		if _, err := agent.barrier(); err != nil {
			t.Fatalf("a commit that has half failed is answered with %v, want no error", err)
		}
		s.ledger.accept(half)
		h.set(nil)
		next := s.ledger.Write(g.agent.id, g.phones[0].id, false)
		if err := agent.post(300, next); err != nil {
			t.Fatalf("%s: sending the second message: %v", g.agent, err)
		}
		if _, err := agent.barrier(); err != nil {
			t.Fatalf("%s: waiting for the second message to be stored: %v", g.agent, err)
		}
		s.ledger.accept(next)
		agent.leave()
	}
	if n := h.failed.Load(); n != int64(rounds) {
		t.Errorf("%d commits have failed in their last step, want %d", n, rounds)
	}
	s.wantAllArrived()
	phone.leave()
	phone = s.mustConnect(g.phones[0], dialOptions{})
	t.Cleanup(phone.w.abort)
	if _, err := phone.barrier(); err != nil {
		t.Errorf("%s: round trip after reconnecting: %v", g.phones[0], err)
	}
	sum := s.wantAudit()
	s.wantGauge()
	s.relay.Stop()
	report("half commit", began, "%d commits there in spite of EIO; %d messages arrived, in order", rounds, sum.Arrived)
}
