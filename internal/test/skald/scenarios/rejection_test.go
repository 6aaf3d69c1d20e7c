package scenarios

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"blindpost/shared/client/skald"
)

// The relay announces a paired but unauthorised phone with ClientPaired on each connection of the agent. Skald
// has no frame for rejecting it. The relay infers a rejection when a connection has confirmed the
// announcement, and omits the phone from an Authorize (a "list") other than its first.

// pendingPhone pairs a phone about which the agent has not decided.
func (h *namespace) pendingPhone(agent *peer) *member {
	h.w.T.Helper()
	phone := h.phone()
	p := phone.dialPairing(h.openWindow(agent, 0, 300))
	p.WantAuthOk(h.ns)
	p.close()
	agent.WantClientPaired(phone)
	return phone
}

// reconnect closes the agent's connection, and expects the announcement of some phones on the next.
func (h *namespace) reconnect(old *peer, announced ...*member) *peer {
	h.w.T.Helper()
	old.close()
	agent := h.agent.connect()
	for _, phone := range announced {
		agent.WantClientPaired(phone)
	}
	agent.wantNothing()
	return agent
}

func TestRejection_ThePhoneIsNotAnnouncedAgain(t *testing.T) {
	for _, afterReconnect := range []bool{false, true} {
		t.Run(fmt.Sprint("after a reconnect: ", afterReconnect), func(t *testing.T) {
			inBubble(t, func(_ *testing.T, w *world) {
				h, agent := w.namespaceWith(0)
				h.authorize(agent)
				phone := h.pendingPhone(agent)
				if afterReconnect {
					agent = h.reconnect(agent, phone)
					h.authorize(agent)
				}
				h.authorize(agent)
				agent = h.reconnect(agent)
				w.Restart()
				agent = h.reconnect(agent)
				phone.authenticate().wantRefusal("unauthorized")

				h.phones = append(h.phones, phone)
				h.authorize(agent)
				phone.connect()
				w.WantAgrees()
			})
		})
	}
}

func TestRejection_NotByTheFirstListOfAConnection(t *testing.T) {
	inBubble(t, func(_ *testing.T, w *world) {
		h, agent := w.namespaceWith(0)
		phone := h.pendingPhone(agent)
		for range 3 {
			agent = h.reconnect(agent, phone)
			h.authorize(agent)
		}
		h.reconnect(agent, phone)
	})
}

func TestRejection_NotBeforeThisConnectionHasConfirmed(t *testing.T) {
	inBubble(t, func(_ *testing.T, w *world) {
		h, agent := w.namespaceWith(0)
		phone := h.pendingPhone(agent)
		agent.close()
		agent = h.agent.dial()
		agent.mode.Store(unresponsive)
		agent.Login(h.agent, h.agent.AsAgent())
		agent.WantAuthOk(h.ns)
		agent.WantClientPaired(phone)
		h.authorize(agent)
		h.authorize(agent)
		agent.Drop()
		h.agent.connect().WantClientPaired(phone)
	})
}

func TestRejection_ThePhoneMayPairAgain(t *testing.T) {
	inBubble(t, func(_ *testing.T, w *world) {
		h, agent := w.namespaceWith(0)
		h.authorize(agent)
		phone := h.pendingPhone(agent)
		h.authorize(agent)
		h.pair(agent, phone)
		phone.connect()
	})
}

// A person approves one phone while comparing the digits of another, and the computer reconnects before and after.
// The library of v0.1.0 and before has no acknowledged delivery.
func TestRejection_APairingOfTheLibrarySurvives(t *testing.T) {
	for _, c := range []struct {
		disableAcks bool
		reports     int64 // of the second phone: at its pairing, and after the reconnects
	}{{false, 3}, {true, 2}} {
		t.Run(fmt.Sprint("without acknowledgements: ", c.disableAcks), func(t *testing.T) {
			inBubble(t, func(t *testing.T, w *world) {
				e := &endpoint{w: w}
				a := libAgent{endpoint: e, dial: w.binary()}
				first := a.newPhone(&endpoint{w: w})
				second := a.newPhone(&endpoint{w: w})
				var reports atomic.Int64
				cfg := skald.AgentConfig{Config: e.config(a.dial), URL: "ws://localhost"}
				cfg.DisableAcks = c.disableAcks
				cfg.Policy = func(_ context.Context, r skald.PairingRequest) skald.Decision {
					if r.Peer.Key == second.key {
						reports.Add(1)
					}
					return skald.Ask
				}
				var err error
				a.Agent, err = skald.NewAgent(cfg)
				w.must(err)
				e.run(a.Run, a.WaitConnected)
				for _, p := range []libPhone{first, second} {
					w.must(p.Pair(w.within(time.Minute), a.window()))
					w.Sleep(time.Second)
				}
				for _, p := range []libPhone{first, second} {
					w.Restart()
					w.Sleep(time.Minute)
					digits, _ := p.Fingerprint()
					w.must(a.Approve(w.within(time.Minute), p.key, digits))
				}
				first.wake()
				second.wake()
				if reports.Load() != c.reports {
					t.Errorf("the policy was asked %d times about the second phone, want %d", reports.Load(), c.reports)
				}
			})
		})
	}
}
