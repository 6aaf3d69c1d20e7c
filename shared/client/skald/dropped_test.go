package skald

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/shared/dialect/skald/skaldpb"
)

// A client that has changed its agent does not take messages of the former one.
func TestFormerAgentIsNotHeard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newPipeRelay(t)
		former, client := r.pair(t, nil, nil)
		client.stop()
		agent := r.agent(t, func(c *AgentConfig) {
			c.Policy = TrustRelay
			c.Rand = &zeroJitter{n: 50}
		})
		next[Connected](t, agent.recorder)
		again := r.join(t, agent, func(c *ClientConfig) { c.Store = client.cfg.Store })
		session, err := NewSession(former.Identity(), RoleAgent, again.Identity().PublicKey(), again.Identity().ExchangeKey())
		if err != nil {
			t.Fatal(err)
		}
		doc, err := Payload{Kind: KindNotification, ID: someID, TS: time.Now().UnixMilli()}.Marshal()
		if err != nil {
			t.Fatal(err)
		}
		sealed, err := session.Seal(1<<62, doc)
		if err != nil {
			t.Fatal(err)
		}
		from := former.Identity().PublicKey()
		r.peer(again.Identity().PublicKey()).out <- &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_Message{
			Message: &skaldpb.Message{Peer: from[:], Nonce: sealed.Nonce[:], Ciphertext: sealed.Ciphertext}}}
		if got := next[Dropped](t, again.recorder); got.From != from || !errors.Is(got.Err, ErrUnknownPeer) {
			t.Errorf("got Dropped %+v, want ErrUnknownPeer for the former agent", got)
		}
		if got := ofType[Message](again.rest()); len(got) > 0 {
			t.Errorf("got %v, want no messages", got)
		}
	})
}

// A message whose timestamp differs from the clock by more than Config.Freshness is dropped, even if it is no
// replay. A limit of 0 means the default of seven days.
func TestStaleMessagesAreDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []struct {
			limit, age time.Duration
			fresh      bool
		}{
			{0, 6 * 24 * time.Hour, true},
			{0, 30 * 24 * time.Hour, false},
			{0, -30 * 24 * time.Hour, false},
			{time.Minute, 2 * time.Minute, false},
			{1 << 62, 30 * 24 * time.Hour, true},
		} {
			r := newPipeRelay(t)
			agent, client := r.pair(t, func(c *AgentConfig) { c.Store = &MemoryStore{} }, func(cfg *ClientConfig) { cfg.Freshness = c.limit })
			p := note(t, "x")
			p.TS = time.Now().Add(-c.age).UnixMilli()
			if err := agent.Send(t.Context(), client.Identity().PublicKey(), p, false); err != nil {
				t.Fatal(err)
			}
			if c.fresh {
				next[Message](t, client.recorder)
			} else if got := next[Dropped](t, client.recorder); !errors.Is(got.Err, ErrStale) {
				t.Errorf("age %v: got %+v, want ErrStale", c.age, got)
			}
			client.stop()
			agent.stop()
		}
	})
}
