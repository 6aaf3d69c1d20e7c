package bench

import (
	"cmp"
	"crypto/rand"
	"encoding/hex"
	"fmt"

	"blindpost/shared/client/skald"
	"blindpost/shared/dialect/skald/skaldpb"
)

// pairedAgent is a Skald agent and its one paired client, with their own keys and namespace.
type pairedAgent struct {
	agent, client *skald.Identity
	deviceToken   string
	agentConn     *conn
}

// pairUp makes a pair: the agent connects and stays, the client has been
// authorised and is offline.
func (pool *connPool) pairUp() (*pairedAgent, error) {
	h := &pairedAgent{}
	var err error
	if h.agent, err = skald.GenerateIdentity(rand.Reader); err != nil {
		return nil, err
	}
	if h.client, err = skald.GenerateIdentity(rand.Reader); err != nil {
		return nil, err
	}
	var token skald.PairingToken
	var device [32]byte
	for _, b := range [][]byte{token[:], device[:]} {
		if _, err := rand.Read(b); err != nil {
			return nil, fmt.Errorf("failed to generate a token: %w", err)
		}
	}
	h.deviceToken = cmp.Or(pool.target.Subscription, hex.EncodeToString(device[:])) // real phones have a push token too
	if h.agentConn, err = pool.connect(skald.AgentAuth(h.agent)); err != nil {
		return nil, err
	}
	h.agentConn.setTimeout(callTime)
	if err := pool.authorise(h, token); err != nil {
		return nil, pool.rootCause(fmt.Errorf("failed to pair: %w", err))
	}
	h.agentConn.setTimeout(0)
	return h, nil
}

func (pool *connPool) authorise(h *pairedAgent, token skald.PairingToken) error {
	a := h.agentConn
	err := a.send(&skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_PairingStart{
		PairingStart: &skaldpb.PairingStart{PairingToken: token[:], Ttl: 60},
	}})
	if err != nil {
		return err
	}
	if _, err := a.await("PairingReady", func(f *skaldpb.RelayFrame) bool { return f.GetPairingReady() != nil }); err != nil {
		return err
	}
	c, err := pool.connect(skald.PairingAuth(h.client, h.agent.Namespace(), token, h.deviceToken, skald.PlatformIOS))
	if err != nil {
		return err
	}
	pool.leave(c)
	if _, err := a.await("ClientPaired", func(f *skaldpb.RelayFrame) bool { return f.GetClientPaired() != nil }); err != nil {
		return err
	}
	key := h.client.PublicKey()
	err = a.send(&skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_Authorize{
		Authorize: &skaldpb.Authorize{Clients: [][]byte{key[:]}},
	}})
	if err != nil {
		return err
	}
	ok, err := a.await("AuthorizeOk", func(f *skaldpb.RelayFrame) bool { return f.GetAuthorizeOk() != nil })
	if err != nil {
		return err
	}
	if n := ok.GetAuthorizeOk().GetAuthorized(); n != 1 {
		return fmt.Errorf("relay has authorised %d clients instead of 1", n)
	}
	return nil
}

// connectClient connects the client.
func (pool *connPool) connectClient(h *pairedAgent) (*conn, error) {
	return pool.connect(skald.ClientAuth(h.client, h.agent.Namespace(), h.deviceToken, skald.PlatformIOS))
}

// pairUpAll makes n pairs.
func (pool *connPool) pairUpAll(n int) ([]*pairedAgent, error) {
	paired := make([]*pairedAgent, n)
	err := pool.each(n, setupConcurrency, func(i int) (err error) {
		paired[i], err = pool.pairUp()
		return err
	})
	return paired, err
}
