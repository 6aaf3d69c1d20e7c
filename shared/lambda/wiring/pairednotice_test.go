package wiring_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/internal/test/emulator/inprocess"
	"blindpost/shared/dialect/skald/skaldpb"
)

// awaitAnswer reads up to the frame that isAnswer accepts, and returns the number of ClientPaired frames before it.
func (c *rawPeer) awaitAnswer(isAnswer func(*skaldpb.RelayFrame) bool) (notices int) {
	for f := c.read(); !isAnswer(f); f = c.read() {
		if f.GetClientPaired() != nil {
			notices++
		}
	}
	return notices
}

func (c *rawPeer) sendList(clients ...[]byte) {
	c.send(&skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_Authorize{Authorize: &skaldpb.Authorize{Clients: clients}}})
	c.awaitAnswer(func(f *skaldpb.RelayFrame) bool { return f.GetAuthorizeOk() != nil })
}

// pairPending pairs a phone, and leaves the decision to the caller.
func (h *stack) pairPending(agent *rawPeer, phone ed25519.PrivateKey) {
	token := make([]byte, 32)
	rand.Read(token)
	agent.send(&skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_PairingStart{PairingStart: &skaldpb.PairingStart{PairingToken: token}}})
	agent.awaitAnswer(func(f *skaldpb.RelayFrame) bool { return f.GetPairingReady() != nil })
	h.dialAndAuthenticate(phone, &skaldpb.Auth{Role: &skaldpb.Auth_Pairing{Pairing: &skaldpb.AuthPairing{
		NamespaceId: namespaceOf(agent.key), ClientEd25519Pub: public(phone), ClientX25519Pub: make([]byte, 32),
		PairingToken: token, Platform: skaldpb.Platform_PLATFORM_ANDROID,
	}}})
}

// An agent lists a phone at once, loses its connection, and reconnects. It must get ClientPaired again unless that
// list shows that it has read the first.
func TestAuthorizeConfirmsClientPaired(t *testing.T) {
	phoneKey := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	for _, tt := range []struct {
		name    string
		before  func(h *stack, agent *rawPeer)
		repeats int
	}{
		{"a new key", func(_ *stack, agent *rawPeer) { agent.sendList() }, 0},
		{"a new key after a stale one", func(_ *stack, agent *rawPeer) { agent.sendList(make([]byte, 32)) }, 0},
		{"the first list of the connection", func(*stack, *rawPeer) {}, 1},
		{"a key that was listed before it paired", func(_ *stack, agent *rawPeer) { agent.sendList(public(phoneKey)) }, 1},
		{"a phone that pairs again", func(h *stack, agent *rawPeer) { h.pair(agent, phoneKey) }, 1},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := openInBubble(t, inprocess.Options{})
				agentKey := newKey(t)
				agent := h.agent(agentKey)
				tt.before(h, agent)
				time.Sleep(time.Minute)
				h.pairPending(agent, phoneKey)
				agent.sendList(public(phoneKey))
				time.Sleep(5 * time.Second)
				_ = agent.ws.CloseNow()
				time.Sleep(time.Second)

				agent = h.agent(agentKey)
				time.Sleep(10 * time.Second)
				agent.send(&skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_PresenceRequest{PresenceRequest: &skaldpb.PresenceRequest{}}})
				if got := agent.awaitAnswer(func(f *skaldpb.RelayFrame) bool { return f.GetPresenceList() != nil }); got != tt.repeats {
					t.Errorf("the new connection got %d ClientPaired, want %d", got, tt.repeats)
				}
			})
		})
	}
}
