package skald

import (
	"errors"
	"sync"
	"testing"
)

// The keys may change during a decision. An approval applies only to the keys that were compared.
func TestApproveHoldsForTheKeysThatWereCompared(t *testing.T) {
	good := ExchangeKey{1}
	bad := ExchangeKey{2}
	key := PublicKey{7}
	agent, err := NewAgent(AgentConfig{URL: "ws://localhost", Store: NewMemoryStore(State{
		Role: RoleAgent, Seed: Seed{1}, Peers: []PeerState{{Key: key, Exchange: good, Status: StatusPending}},
	})})
	if err != nil {
		t.Fatal(err)
	}
	seen, _ := agent.Fingerprint(key)
	// report changes a pending client's exchange key, as a new report from the relay would. A goroutine keeps
	// switching the key while Approve is called with the fingerprint of the good one.
	report := func(exchange ExchangeKey) {
		_ = agent.ledger.update(func(s *State) error {
			if p := s.peer(key); p.Status == StatusPending {
				p.Exchange = exchange
			}
			return nil
		})
	}
	stop := make(chan struct{})
	var relay sync.WaitGroup
	relay.Go(func() {
		for {
			select {
			case <-stop:
				return
			default:
				report(good)
				report(bad)
			}
		}
	})
	defer func() { close(stop); relay.Wait() }()
	approved := 0
	for range 20_000 {
		err := agent.Approve(t.Context(), key, seen)
		if !errors.Is(err, ErrNotConnected) && !errors.Is(err, ErrFingerprint) {
			t.Fatal(err)
		}
		p, _ := agent.ledger.peer(key)
		if p.Status != StatusAuthorized {
			continue
		}
		approved++
		if p.Exchange != good {
			t.Fatal("Approve authorised the substituted key, want only the key whose fingerprint was compared")
		}
		if _, err := agent.setStatus(key, StatusPending, func(Peer) error { return nil }); err != nil {
			t.Fatal(err)
		}
	}
	t.Logf("%d times approved", approved)
}
