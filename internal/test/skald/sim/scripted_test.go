package sim

import (
	"testing"

	"blindpost/internal/test/engine"
)

func TestTwoPhonesWithOneToken(t *testing.T) {
	suite.HoldScripted(t, scriptedWorld(plan{phones: 2, cap: 200}, (*world).oneToken), "token-compare-then-set")
}

func TestRevocationDuringADrain(t *testing.T) {
	suite.HoldScripted(t, scriptedWorld(plan{phones: 1, cap: 200, paired: true}, (*world).oneRevocation), "revoked-under-way")
}

func TestReconnectToAFullMailbox(t *testing.T) {
	suite.HoldScripted(t, scriptedWorld(plan{phones: 2, cap: 2, paired: true}, (*world).threeMessages), "open-without-looking")
}

// scriptedWorld returns a world of one namespace, whose peers follow the scripts that begin returns.
func scriptedWorld(p plan, begin func(*world, *namespace) []engine.Script) func(*engine.Engine) engine.World {
	p.namespaces = 1
	p.ttl = messageTTL
	return func(e *engine.Engine) engine.World {
		e.Plan.Drain = 2 // a drain of three frames pauses
		w := &world{e: e, plan: p}
		w.model.init(w)
		w.build()
		e.Follow(func() []engine.Script {
			w.Begin()
			if e.Failed() {
				return nil
			}
			return begin(w, w.spaces[0])
		})
		return w
	}
}

// threeMessages: two senders write to a phone that has room for two messages. It loses its
// network and connects again.
func (w *world) threeMessages(ns *namespace) []engine.Script {
	to := ns.phones[0]
	other := ns.phones[1]
	if !w.admit(to, asClient) || !w.admit(other, asClient) {
		return nil
	}
	ns.agent.connection.sendMessage(to, false)
	ns.agent.connection.sendMessage(to, false)
	other.connection.sendMessage(to, false)
	return []engine.Script{{{Do: to.connection.sock.Lose}, {Do: func() { to.connect(asClient) }}}}
}

// oneToken: two phones have scanned the same code. The agent closes the window.
func (w *world) oneToken(ns *namespace) []engine.Script {
	if !w.admit(ns.agent, asAgent) {
		return nil
	}
	ns.agent.connection.sendPairingStart(0)
	w.e.Rest(0)
	// The phones are alike, so it does not matter which one dials first.
	var phones engine.Script
	for _, p := range ns.phones {
		phones = append(phones, engine.Act{Do: func() {
			p.pairing = w.dial(p, asPairing)
			p.pairing.token = ns.windows[0]
		}})
	}
	ns.agent.connection.sendPairingStop()
	return []engine.Script{phones}
}

// oneRevocation: a phone connects, gets three messages and sends one. The agent revokes it.
func (w *world) oneRevocation(ns *namespace) []engine.Script {
	agent := ns.agent
	phone := ns.phones[0]
	k := agent.connection
	for range 3 {
		k.sendMessage(phone, false)
	}
	w.e.Rest(0)
	clear(agent.list)
	k.sendAuthorize(agent.list)
	return []engine.Script{{
		{Do: func() { phone.connect(asClient) }},
		{When: func() bool { return phone.connection != nil && phone.connection.authed }, Do: func() { phone.connection.sendMessage(agent, false) }},
	}}
}
