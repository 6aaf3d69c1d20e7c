package chaos

import (
	"math/rand/v2"
	"net/http"
	"sync"
	"testing"
	"time"
)

// The relay is repeatedly killed with SIGKILL under load, and restarted on the same port and data.
// Every message that it accepted must arrive, which the ledger checks.
func testKill(t *testing.T, u *run) {
	began := time.Now()
	s := u.newScenario(t, t.TempDir())
	chance := rand.New(rand.NewPCG(u.seed, 1))
	s.relay.Serve()
	groups := s.newGroups(shortOrFull(4, 8), 2)
	c := s.startTraffic(groups, workload{
		size: 600, pause: 4 * time.Millisecond, leaving: 0.02, away: 300 * time.Millisecond, liveShare: 0.25,
	}, u.seed)

	changing := s.lifecycles(shortOrFull(2, 4), 300)
	stop := make(chan struct{})
	var running sync.WaitGroup
	for _, h := range changing {
		running.Go(func() { h.run(stop) })
	}

	var slowest time.Duration
	kills := shortOrFull(18, 90)
	for i := range kills {
		// Mostly in the middle of the traffic, sometimes while everybody comes back,
		// sometimes before the relay has begun to serve.
		switch chance.IntN(6) {
		case 0:
			time.Sleep(time.Duration(chance.IntN(60)) * time.Millisecond)
		case 1:
			s.relay.awaitReady()
			time.Sleep(time.Duration(chance.IntN(60)) * time.Millisecond)
		default:
			s.relay.awaitReady()
			before := s.ledger.arrivals.Load()
			s.eventually("somebody gets something", func() bool { return s.ledger.arrivals.Load() > before })
			time.Sleep(time.Duration(chance.IntN(600)) * time.Millisecond)
		}
		s.relay.kill()
		start := time.Now()
		s.relay.start()
		if i%4 == 0 {
			s.relay.awaitReady()
			slowest = max(slowest, time.Since(start))
		}
	}
	s.relay.awaitReady()
	close(stop)
	running.Wait()
	var rounds int64
	for _, h := range changing {
		rounds += h.rounds.Load()
	}
	c.stopSending()
	s.eventually("everybody comes back", c.allConnected)
	sum := s.wantAllArrived()
	s.wantEmptyMailboxes(c, groups)
	s.wantGauge()
	s.wantExactCap(groups[0], 200)

	if status := s.relay.ready(); status != http.StatusOK {
		t.Errorf("/readyz answers %d, want 200", status)
	}
	s.relay.Stop()
	s.relay.WantNoErrors()
	report("kill", began, "%d kills under load, ready again in %d ms at most; %d connections; %d times paired, authorised and revoked; %d messages sent, %d accepted, %d arrived, 0 lost, %d came again unconfirmed; cap exact",
		kills, slowest.Milliseconds(), c.logins.Load(), rounds, sum.Sent, sum.Accepted, sum.Arrived, sum.Repeated)
}

// wantEmptyMailboxes disconnects all members once every message is confirmed, reconnects them, and
// checks that nothing more arrives.
func (s *scenario) wantEmptyMailboxes(c *traffic, groups []*group) {
	s.t.Helper()
	s.eventually("everything is confirmed", func() bool { return s.unconfirmed.Load() == 0 })
	// Messages whose senders were never told that they were accepted are not waited for above, and may still be draining.
	s.eventually("the mailboxes are drained", func() bool { return s.relay.peek().one(s.t, "blindpost_mailbox_messages") == 0 })
	c.disconnect()
	before, _ := s.ledger.Audit()
	for _, h := range groups {
		for _, m := range append([]*member{h.agent}, h.phones...) {
			p := s.mustConnect(m, dialOptions{})
			if _, err := p.barrier(); err != nil {
				s.t.Errorf("%s: round trip after reconnecting: %v", m, err)
			}
			p.leave()
		}
	}
	if after := s.wantAudit(); after != before {
		s.t.Errorf("confirmed mailboxes held something: %+v, and now %+v", before, after)
	}
}

// wantGauge wants the metric to agree that all mailboxes are empty.
func (s *scenario) wantGauge() {
	s.t.Helper()
	if n := s.relay.peek().one(s.t, "blindpost_mailbox_messages"); n != 0 {
		s.t.Errorf("blindpost_mailbox_messages is %v, and all mailboxes are empty", n)
	}
}

// wantExactCap checks that an offline phone's mailbox accepts exactly mailboxCap messages, which fails
// if a crash has left its counter wrong.
func (s *scenario) wantExactCap(h *group, mailboxCap int) {
	s.t.Helper()
	agent := s.mustConnect(h.agent, dialOptions{})
	defer agent.leave()
	phone := h.phones[0]
	const more = 7
	var messages []Message
	for range mailboxCap + more {
		messages = append(messages, s.ledger.Write(h.agent.id, phone.id, false))
	}
	if err := agent.post(100, messages...); err != nil {
		s.t.Fatalf("%s: filling the mailbox: %v", h.agent, err)
	}
	refused, err := agent.barrier()
	if err != nil || refused != more {
		s.t.Errorf("of %d messages %d were refused instead of %d, %v", len(messages), refused, more, err)
		return
	}
	s.ledger.accept(messages[:mailboxCap]...)
	p := s.mustConnect(phone, dialOptions{})
	defer p.leave()
	s.wantAllArrived()
}
