package skald

import (
	"crypto/rand"
	"errors"
	"testing"
	"testing/synctest"
)

func TestAClientWithTheExchangeKeyOfAnotherIsNotApproved(t *testing.T) {
	newIdentity := func() *Identity {
		id, err := GenerateIdentity(rand.Reader)
		mustDo(t, err)
		return id
	}
	owner := newIdentity()
	same := owner.ExchangeKey()
	equivalent := same
	equivalent[KeySize-1] |= 0x80 // X25519 ignores this bit
	for _, c := range []struct {
		name     string
		exchange ExchangeKey
		status   Status
		reserved uint64
		want     error
	}{
		{"a key of its own", newIdentity().ExchangeKey(), StatusAuthorized, 64, nil},
		{"the key of an authorised client", same, StatusAuthorized, 0, errExchangeKeyTaken},
		{"another encoding of that key", equivalent, StatusAuthorized, 0, errExchangeKeyTaken},
		{"the key of a revoked client that was sent to", same, StatusRevoked, 64, errExchangeKeyTaken},
		{"the key of a forgotten client that was sent to", same, statusForgotten, 64, errExchangeKeyTaken},
		{"a key that a denied client has claimed", same, StatusDenied, 0, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				key := PublicKey{9}
				agent := newPipeRelay(t).agent(t, func(cfg *AgentConfig) {
					cfg.Store = NewMemoryStore(State{Role: RoleAgent, Seed: Seed{1}, Peers: []PeerState{
						{Key: owner.PublicKey(), Exchange: same, Status: c.status, SendReserved: c.reserved},
						{Key: key, Exchange: c.exchange, Status: StatusPending},
					}})
				})
				next[Connected](t, agent.recorder)
				digits, _ := agent.Fingerprint(key)
				if err := agent.Approve(t.Context(), key, digits); !errors.Is(err, c.want) {
					t.Errorf("Approve = %v, want %v", err, c.want)
				}
				if p, _ := agent.Peer(key); (p.Status == StatusAuthorized) != (c.want == nil) {
					t.Errorf("the client is %s after Approve has returned %v", p.Status, c.want)
				}
			})
		})
	}
}
