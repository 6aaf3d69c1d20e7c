package wiring_test

import (
	"testing"
	"testing/synctest"
	"time"

	"blindpost/internal/test/emulator/inprocess"
	"blindpost/internal/test/skald/rawpeer"
	"blindpost/shared/dialect/skald/skaldpb"
)

// awaitAnswer reads up to the frame that isAnswer accepts, and returns the number of ClientPaired frames before it.
func (c *textPeer) awaitAnswer(isAnswer func(*skaldpb.RelayFrame) bool) (notices int) {
	for f := c.read(); !isAnswer(f); f = c.read() {
		if f.GetClientPaired() != nil {
			notices++
		}
	}
	return notices
}

func (c *textPeer) sendList(clients ...[]byte) {
	c.send(rawpeer.Authorize(clients...))
	c.awaitAnswer(func(f *skaldpb.RelayFrame) bool { return f.GetAuthorizeOk() != nil })
}

// pairPending pairs a phone, and leaves the decision to the caller.
func (h *stack) pairPending(agent *textPeer, phone *rawpeer.Identity) {
	token := rawpeer.Random(32)
	agent.send(rawpeer.PairingStart(token, 0))
	agent.awaitAnswer(func(f *skaldpb.RelayFrame) bool { return f.GetPairingReady() != nil })
	auth := phone.AsPairing(agent.key.Namespace(), token)
	auth.GetPairing().DeviceToken = ""
	h.dialAndAuthenticate(phone, auth)
}

// An agent lists a phone at once, loses its connection, and reconnects. It must get ClientPaired again unless that
// list shows that it has read the first.
func TestAuthorizeConfirmsClientPaired(t *testing.T) {
	phoneKey := newIdentity("phone")
	for _, tt := range []struct {
		name    string
		before  func(h *stack, agent *textPeer)
		repeats int
	}{
		{"a new key", func(_ *stack, agent *textPeer) { agent.sendList() }, 0},
		{"a new key after a stale one", func(_ *stack, agent *textPeer) { agent.sendList(make([]byte, 32)) }, 0},
		{"the first list of the connection", func(*stack, *textPeer) {}, 1},
		{"a key that was listed before it paired", func(_ *stack, agent *textPeer) { agent.sendList(phoneKey.Pub) }, 1},
		{"a phone that pairs again", func(h *stack, agent *textPeer) { h.pair(agent, phoneKey) }, 1},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := openInBubble(t, inprocess.Options{})
				agentKey := newIdentity("agent")
				agent := h.agent(agentKey)
				tt.before(h, agent)
				time.Sleep(time.Minute)
				h.pairPending(agent, phoneKey)
				agent.sendList(phoneKey.Pub)
				time.Sleep(5 * time.Second)
				_ = agent.ws.CloseNow()
				time.Sleep(time.Second)

				agent = h.agent(agentKey)
				time.Sleep(10 * time.Second)
				agent.send(rawpeer.PresenceRequest())
				if got := agent.awaitAnswer(func(f *skaldpb.RelayFrame) bool { return f.GetPresenceList() != nil }); got != tt.repeats {
					t.Errorf("the new connection got %d ClientPaired, want %d", got, tt.repeats)
				}
			})
		})
	}
}
