package chaos

import (
	"testing"
	"time"

	"blindpost/internal/test/util/tcpproxy"
)

// 200 phones silently lose their network, first towards the relay and then in both directions. Half of
// them reconnect while the relay still holds their old connections, and the rest after those have
// timed out. Every phone must receive all stored messages in order, with only the unconfirmed ones
// repeated.
func testVanish(t *testing.T, u *run) {
	began := time.Now()
	s := u.newScenario(t, t.TempDir(), "--ping-interval", "1s", "--idle-timeout", "5s")
	s.relay.Serve()
	const groupsN, phonesN, each = 20, 10, 4
	groups := s.newGroups(groupsN, phonesN)
	network := tcpproxy.New(t, s.relay.Address)

	agents := make([]*peer, groupsN)
	before := make(map[*member]*peer)
	for i, h := range groups {
		agents[i] = s.mustConnect(h.agent, dialOptions{})
		for _, ph := range h.phones {
			before[ph] = s.mustConnect(ph, dialOptions{via: network.Address()})
		}
	}
	send := func(live bool) {
		t.Helper()
		err := s.each(groupsN, func(i int) error {
			var stored []Message
			for _, ph := range groups[i].phones {
				var messages []Message
				for range each {
					messages = append(messages, s.ledger.Write(groups[i].agent.id, ph.id, false))
				}
				stored = append(stored, messages...)
				if live {
					messages = append(messages, s.ledger.Write(groups[i].agent.id, ph.id, true))
				}
				if err := agents[i].post(400, messages...); err != nil {
					return err
				}
			}
			if _, err := agents[i].barrier(); err != nil {
				return err
			}
			s.ledger.accept(stored...)
			return nil
		})
		if err != nil {
			t.Fatalf("failed to send: %v", err)
		}
	}
	waiting := func() float64 { return s.relay.peek().one(t, "blindpost_mailbox_messages") }

	send(true)
	s.wantAllArrived()
	s.eventually("everything is confirmed", func() bool { return waiting() == 0 })
	if sockets := s.relay.peek().one(t, "blindpost_sockets"); sockets != groupsN*(1+phonesN) {
		t.Errorf("the relay has %v connections, want %d", sockets, groupsN*(1+phonesN))
	}

	// The next messages reach the phones, but their confirmations do not reach the relay.
	network.FreezeUp()
	silence := time.Now()
	send(true)
	s.wantAllArrived()
	network.Freeze()
	send(true)
	if n := waiting(); n != groupsN*phonesN*each*2 {
		t.Errorf("%v messages wait for the phones that have vanished, want %d", n, groupsN*phonesN*each*2)
	}
	// comeBack reconnects every second phone, starting at index first.
	comeBack := func(first int) {
		t.Helper()
		err := s.each(groupsN, func(i int) error {
			for k := first; k < phonesN; k += 2 {
				ph := groups[i].phones[k]
				before[ph].abort() // the network does not tell the relay
				p, err := s.connect(t.Context(), ph, dialOptions{})
				if err != nil {
					return err
				}
				t.Cleanup(p.abort)
			}
			return nil
		})
		if err != nil {
			t.Fatalf("failed to come back: %v", err)
		}
	}
	comeBack(0)
	early := time.Since(silence)
	send(false)
	s.eventually("the relay gives the silent connections up", func() bool {
		return s.relay.peek().one(t, "blindpost_sockets") == groupsN*(1+phonesN/2)
	})
	gone := time.Since(silence)
	send(false)
	s.eventually("only what is for the other half waits", func() bool {
		return waiting() == groupsN*phonesN/2*each*4
	})
	comeBack(1)
	sum := s.wantAllArrived()
	if sum.Repeated != groupsN*phonesN*each {
		t.Errorf("%d messages came again, want the %d that were never confirmed", sum.Repeated, groupsN*phonesN*each)
	}
	s.eventually("everything is confirmed", func() bool { return waiting() == 0 })
	s.relay.Stop()
	s.relay.WantNoErrors()
	report("vanish", began, "%d phones silent; half came back after %.1f s, the relay gave the others up after %.1f s and they came back then; %d stored messages accepted, 0 lost, the %d whose pong was dropped came again; order held",
		groupsN*phonesN, early.Seconds(), gone.Seconds(), sum.Accepted, sum.Repeated)
}
