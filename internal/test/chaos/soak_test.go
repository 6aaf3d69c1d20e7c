package chaos

import (
	"sync"
	"testing"
	"time"
)

// testSoak looks for resource leaks. In each round members keep connecting, pairing, sending and being
// revoked. Then all disconnect and the relay's resources are measured. They must not grow over the
// rounds.
func testSoak(t *testing.T, u *run) {
	began := time.Now()
	// Short timeouts and a small delivery log (--trail) keep pending timers and log entries from
	// looking like a leak.
	s := u.newScenario(t, t.TempDir(), "--challenge-timeout", "1s", "--push-silence", "1s", "--trail", "100", "--connections-per-ip", "1000000")
	s.window = 3
	s.relay.Serve()
	all := s.lifecycles(8, 2000)
	talkers := s.newGroups(2, 3)
	each := shortOrFull(850*time.Millisecond, 6400*time.Millisecond)
	s.load(all, talkers, each, u.seed) // warm up
	var held []usage
	for n := range soakRounds() {
		s.load(all, talkers, each, u.seed+1+uint64(n))
		held = append(held, s.measure())
	}
	wantNoGrowth(t, held)
	connections := s.relay.scrape().one(t, "blindpost_connects_accepted_total")
	sum := s.wantAudit()
	phones := int64(0)
	for _, h := range all {
		phones += h.rounds.Load()
	}
	s.relay.Stop()
	s.relay.WantNoErrors()
	// A busy household makes 34 connections in two hours: its phone one every four minutes, its agent
	// two an hour.
	report("soak", began, "%.0f connections, as of %.0f busy households in two hours; %d phones paired, authorised, revoked; %d messages; first: %v; last: %v",
		connections, connections/34, phones, sum.Sent, held[0], held[len(held)-1])
}

// soakRounds returns the number of measured rounds. growth compares the first and the last third.
func soakRounds() int { return shortOrFull(6, 12) }

// load runs the lifecycles and the traffic for d, and then disconnects everybody.
func (s *scenario) load(all []*lifecycle, talkers []*group, d time.Duration, seed uint64) {
	s.t.Helper()
	stop := make(chan struct{})
	c := s.startTraffic(talkers, workload{
		size: 500, pause: 10 * time.Millisecond, leaving: 0.1, away: 50 * time.Millisecond, liveShare: 0.3,
	}, seed)
	var running sync.WaitGroup
	for _, h := range all {
		running.Go(func() { h.run(stop) })
	}
	time.Sleep(d)
	close(stop)
	running.Wait()
	c.stopSending()
	s.eventually("everybody comes back", c.allConnected)
	s.wantAllArrived()
	s.eventually("all mailboxes are empty", func() bool { return s.relay.peek().one(s.t, "blindpost_mailbox_messages") == 0 })
	c.disconnect()
	s.eventually("everybody has left", func() bool {
		m := s.relay.peek()
		return m.one(s.t, "blindpost_sockets") == 0 && m.sum("blindpost_connections") == 0
	})
}
