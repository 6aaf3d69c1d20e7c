package skald

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// publishedPhone imitates Skald's published apps, whose message counter restarts at 1 after each pairing. It uses
// the keys and the connection of testClient.
type publishedPhone struct {
	testClient
	t       *testing.T
	agent   PublicKey
	session *Session
	counter uint64
}

func (p *publishedPhone) send(text string) Sealed {
	p.t.Helper()
	p.counter++
	payload := note(p.t, text)
	payload.ID = "00000000-0000-4000-8000-000000000000"
	payload.TS = time.Now().UnixMilli()
	doc, err := payload.Marshal()
	if err != nil {
		p.t.Fatal(err)
	}
	sealed, err := p.session.Seal(p.counter, doc)
	if err != nil {
		p.t.Fatal(err)
	}
	if err := p.SendSealed(p.t.Context(), p.agent, sealed, false); err != nil {
		p.t.Fatal(err)
	}
	return sealed
}

// When a known phone pairs again, the agent accepts its counters from 1 again. That happens only once for each
// pairing window that the agent has opened, whatever the relay reports. The agent's own counters keep rising,
// because the session key is unchanged.
func TestKnownPhonePairsAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newPipeRelay(t)
		store := &MemoryStore{}
		agent, client := r.pair(t, func(c *AgentConfig) { c.Store = store }, nil)
		key := client.Identity().PublicKey()
		session, err := NewSession(client.Identity(), RoleClient, agent.Identity().PublicKey(), agent.Identity().ExchangeKey())
		if err != nil {
			t.Fatal(err)
		}
		phone := &publishedPhone{testClient: client, t: t, agent: agent.Identity().PublicKey(), session: session}
		hears := func(text string) {
			t.Helper()
			phone.send(text)
			if got := next[Message](t, agent.recorder); textOf(got.Payload) != text || got.Counter != phone.counter {
				t.Errorf("the agent got %+v, want the text %q with the phone's counter", got, text)
			}
		}
		refuses := func(text string) {
			t.Helper()
			phone.send(text)
			if got := next[Dropped](t, agent.recorder); !errors.Is(got.Err, ErrReplay) {
				t.Errorf("got Dropped %+v, want ErrReplay", got)
			}
		}
		var last uint64
		says := func() {
			t.Helper()
			if err := agent.Send(t.Context(), key, note(t, "to the phone"), false); err != nil {
				t.Fatal(err)
			}
			got := next[Message](t, phone.recorder)
			if got.Counter <= last {
				t.Errorf("counter %d comes after %d: its nonce may be used twice", got.Counter, last)
			}
			last = got.Counter
		}
		pairAgain := func() {
			t.Helper()
			window, err := agent.StartPairing(t.Context(), 0)
			if err != nil {
				t.Fatal(err)
			}
			client.stop()
			time.Sleep(time.Second) // a person scans the code
			if err := client.Pair(t.Context(), window.QR); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			client.recorder = newRecorder(t)
			client.member.cfg.OnEvent = ToChannel(client.events)
			client.start(client.Run)
			phone.testClient = client
			phone.counter = 0
			next[Connected](t, client.recorder)
		}
		for range 3 {
			hears("before")
			says()
		}
		pairAgain()
		for range 2 {
			hears("after")
			says()
		}
		// A report of a pairing does not reset the counter while no window is open.
		r.report(agent, key, client.Identity().ExchangeKey())
		synctest.Wait()
		phone.counter = 0
		refuses("again")
		refuses("again")
		hears("new")
		if _, err := agent.StartPairing(t.Context(), 0); err != nil {
			t.Fatal(err)
		}
		if err := agent.StopPairing(t.Context()); err != nil {
			t.Fatal(err)
		}
		r.report(agent, key, client.Identity().ExchangeKey())
		synctest.Wait()
		phone.counter = 0
		refuses("again")
		phone.counter = 3
		hears("new")

		// Also after a restart.
		agent.stop()
		agent = r.agent(t, func(c *AgentConfig) {
			c.Store = store
			c.Policy = TrustRelay
		})
		next[Connected](t, agent.recorder)
		says()
		pairAgain()
		hears("after the restart")
		says()
	})
}

// One pairing is reported on each connection until its receipt is confirmed. The second report does
// not count as a new pairing.
func TestPairingIsReportedTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newPipeRelay(t)
		agent, client := r.pair(t, nil, nil)
		key, exchange := client.Identity().PublicKey(), client.Identity().ExchangeKey()
		if err := agent.ledger.update(func(s *State) error { s.peer(key).ReceiveSeen = 77; return nil }); err != nil {
			t.Fatal(err)
		}
		seen := func() uint64 {
			synctest.Wait()
			return agent.ledger.view().Peers[0].ReceiveSeen
		}
		if _, err := agent.StartPairing(t.Context(), 0); err != nil {
			t.Fatal(err)
		}
		r.report(agent, key, exchange)
		if n := seen(); n != 0 {
			t.Errorf("last seen counter = %d, want 0", n)
		}
		if err := agent.ledger.accept(key, 5, 0); err != nil {
			t.Fatal(err)
		}
		r.report(agent, key, exchange)
		if n := seen(); n != 5 {
			t.Errorf("last seen counter after the second report = %d, want 5", n)
		}
	})
}

// After pairing again, a client accepts counters from 1, as Skald's published agent needs. It still refuses the
// clock-based counters (minClockCounter and above) that it saw before.
func TestClientPairsAgainWithAPublishedAgent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newPipeRelay(t)
		agent, client := r.pair(t, nil, nil)
		from := agent.Identity().PublicKey()
		for _, counter := range []uint64{9, minClockCounter + 5} {
			if err := client.ledger.accept(from, counter, 0); err != nil {
				t.Fatal(err)
			}
		}
		client.stop()
		window, err := agent.StartPairing(t.Context(), 0)
		if err != nil {
			t.Fatal(err)
		}
		if err := client.Pair(t.Context(), window.QR); err != nil {
			t.Fatal(err)
		}
		for _, c := range []struct {
			counter uint64
			taken   bool
		}{{1, true}, {1, false}, {2, true}, {minClockCounter + 5, false}, {minClockCounter + 6, true}, {3, false}} {
			if err := client.ledger.accept(from, c.counter, 0); (err == nil) != c.taken {
				t.Errorf("accept(%d) = %v, want success %v", c.counter, err, c.taken)
			}
		}
	})
}

// A relay reports an old pairing again while a window is open for somebody else. That resets
// the counter of the phone, and still the relay cannot repeat what the phone has said.
func TestFalsePairingRepeatsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newPipeRelay(t)
		agent, client := r.pair(t, nil, nil)
		session, err := NewSession(client.Identity(), RoleClient, agent.Identity().PublicKey(), agent.Identity().ExchangeKey())
		if err != nil {
			t.Fatal(err)
		}
		phone := &publishedPhone{testClient: client, t: t, agent: agent.Identity().PublicKey(), session: session}
		var said []Sealed
		for range 3 {
			time.Sleep(time.Second)
			phone.counter = 0
			for range 2 {
				said = append(said, phone.send("open the door"))
				next[Message](t, agent.recorder)
			}
			if _, err := agent.StartPairing(t.Context(), 0); err != nil {
				t.Fatal(err)
			}
			r.report(agent, client.Identity().PublicKey(), client.Identity().ExchangeKey())
			synctest.Wait()
			wantAllInTheFile(t, agent.ledger.view())
			for _, old := range said {
				if err := phone.SendSealed(t.Context(), phone.agent, old, false); err != nil {
					t.Fatal(err)
				}
				if got := next[Dropped](t, agent.recorder); !errors.Is(got.Err, ErrReplay) {
					t.Fatalf("got Dropped %+v, want ErrReplay", got)
				}
			}
		}
	})
}

// wantAllInTheFile checks that a restart forgets nothing about the peers.
func wantAllInTheFile(t *testing.T, s State) {
	t.Helper()
	file, err := encodeState(s)
	if err != nil {
		t.Fatal(err)
	}
	if back, err := decodeState(file); err != nil || !slices.Equal(back.Peers, s.Peers) {
		t.Errorf("%+v comes back as %+v, %v, want the peers unchanged", s.Peers, back.Peers, err)
	}
}
