package chaos

import (
	"testing"
	"time"

	"github.com/gobwas/ws"

	"blindpost/shared/gateway"
)

// Phones stop reading while their agents send them live messages. Each is closed with 4008 when
// more waits for it than the relay will hold, or when it exceeds the write timeout. Their senders
// and everybody else do not notice; and what is stored for them waits until they read again.
func testSlowReader(t *testing.T, u *run) {
	began := time.Now()
	const sendBuffer = 1 << 20
	s := u.newScenario(t, t.TempDir(), "--send-buffer", "1048576", "--write-timeout", "300ms") // a full socket gets ten of them
	s.relay.Serve()
	n := shortOrFull(2, 8)
	groups := s.newGroups(n, 2)
	probe := s.probe(s.newGroups(1, 2)[0])
	slowReaders := func() float64 { return s.relay.peek().one(t, "blindpost_slow_readers_total") }

	var toSlow, toGood Latencies
	posted := 0
	most := 0.0
	for i, h := range groups {
		slow, err := s.login(t.Context(), h.phones[0], dialOptions{smallBuffer: true})
		if err != nil {
			t.Fatalf("%s: login: %v", h.phones[0], err)
		}
		heard := make(chan Message, 1)
		good, err := s.login(t.Context(), h.phones[1], dialOptions{})
		if err != nil {
			t.Fatalf("%s: login: %v", h.phones[1], err)
		}
		good.arrived = func(l Message) { heard <- l }
		good.listen()
		t.Cleanup(good.abort)
		agent := s.mustConnect(h.agent, dialOptions{})
		t.Cleanup(agent.abort)

		// Every second reader gets only enough to fill the kernel's buffers, and hits the write timeout.
		patient := i%2 == 1
		// Send to both phones until the relay reports the slow one as offline.
		for closed := false; !closed; {
			posted++
			if posted > 1000*n {
				t.Fatal("the slow reader is never closed")
			}
			start := time.Now()
			if err := agent.post(200<<10, s.ledger.Write(h.agent.id, h.phones[0].id, true)); err != nil {
				t.Fatalf("%s: sending to the slow phone: %v", h.agent, err)
			}
			if _, err := agent.barrier(); err != nil {
				t.Fatalf("%s: round trip after a live message: %v", h.agent, err)
			}
			toSlow = append(toSlow, time.Since(start))
			start = time.Now()
			if err := agent.post(200, s.ledger.Write(h.agent.id, h.phones[1].id, true)); err != nil {
				t.Fatalf("%s: sending to the other phone: %v", h.agent, err)
			}
			select {
			case <-heard:
			case <-time.After(stepTimeout):
				t.Fatal("nothing gets to another phone")
			}
			toGood = append(toGood, time.Since(start))
			agent.mu.Lock()
			closed = agent.offline > 0
			agent.mu.Unlock()
			buffered := s.relay.peek().one(t, "blindpost_send_buffer_bytes")
			most = max(most, buffered)
			if patient && !closed && s.staysBuffered() {
				before := slowReaders()
				s.eventually("a reader that takes too long is closed", func() bool { return slowReaders() > before })
			}
		}
		var stored []Message
		for range 3 {
			stored = append(stored, s.ledger.Write(h.agent.id, h.phones[0].id, false))
		}
		if err := agent.post(300, stored...); err != nil {
			t.Fatalf("%s: sending stored messages: %v", h.agent, err)
		}
		if _, err := agent.barrier(); err != nil {
			t.Fatalf("%s: round trip after the stored messages: %v", h.agent, err)
		}
		s.ledger.accept(stored...)

		// It reads again: what had got through before, and then the end.
		slow.listen()
		select {
		case <-slow.done:
			if !patient && !closedWith(slow.err, ws.StatusCode(gateway.CloseSlowReader)) {
				t.Logf("the slow reader sees %v", slow.err)
			}
		case <-time.After(stepTimeout):
			t.Fatal("the slow reader is not cut off")
		}
		back := s.mustConnect(h.phones[0], dialOptions{})
		t.Cleanup(back.abort)
		s.eventually("the slow reader gets what was stored", func() bool { return s.ledger.arrivedAt(h.phones[0].id) })
	}
	live, login := probe.end()
	m := s.relay.scrape()
	if got := m[`blindpost_closes_total{code="4008"}`]; got != float64(n) {
		t.Errorf("%v connections were closed with 4008, want %d", got, n)
	}
	if most > float64(sendBuffer*2) {
		t.Errorf("%.0f bytes were held for one slow reader, its bound is %d", most, sendBuffer)
	}
	s.eventually("nothing is held any more", func() bool { return s.relay.peek().one(t, "blindpost_send_buffer_bytes") == 0 })
	s.wantAllArrived()
	s.relay.Stop()
	s.relay.WantNoErrors()
	report("slow reader", began, "%d readers closed with 4008, at most %.0f KB held; their senders: question behind a live message of 200 KB %v, message to another phone %v; bystanders: live %v, login %v",
		n, most/1024, toSlow, toGood, live, login)
}

// staysBuffered reports whether the relay's send buffers fail to drain.
func (s *scenario) staysBuffered() bool {
	s.t.Helper()
	for range 4 {
		if s.relay.peek().one(s.t, "blindpost_send_buffer_bytes") < 100<<10 {
			return false
		}
		time.Sleep(50 * time.Millisecond)
	}
	return true
}
