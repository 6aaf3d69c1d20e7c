package conformance

import (
	"testing"
	"time"
)

// shortKeepalive makes the times of section 8 short enough to wait for.
var shortKeepalive = Settings{MessagesPerMinute: unlimited, ConnectionsPerIP: unlimited,
	PingInterval: 200 * time.Millisecond, IdleTimeout: leeway}

var section8 = []scenario{
	{Name: "Section8_PingsAndIdleTimeout", Run: section8Idle, Own: &shortKeepalive, Needs: pings},
	{Name: "Section8_SilentNetworkIsNoticed", Run: section8Silent, Own: &shortKeepalive, Needs: pings},
}

// The relay sends pings. A peer that answers them stays connected even if it sends nothing else.
// One that does not is closed, and the others get OFFLINE.
func section8Idle(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	all := h.phones(agent, 2)
	quiet := all[0].dialSeen(agent)
	since := time.Now()
	ignoresPings := all[1].dial(dialOptions{ignoresPings: true})
	agent.wantOnline(all[1].identity)
	quiet.wantOnline(all[1].identity)

	ignoresPings.wantEnd()
	if took := time.Since(since); took < shortKeepalive.IdleTimeout-150*time.Millisecond {
		t.Errorf("the idle connection was closed after %v, want %v", took, shortKeepalive.IdleTimeout)
	}
	agent.wantOffline(all[1].identity)
	quiet.wantOffline(all[1].identity)
	if err := quiet.await(waitTimeout, func() bool { return quiet.pings >= 3 }); err != nil {
		t.Fatal("pings do not come at their interval")
	}
	quiet.wantPresence(h.agent, all[0].identity)
}

// The same for a network that has died without telling anybody.
func section8Silent(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	ph := h.phone(agent)
	proxy := r.proxy(t)
	ph.dial(dialOptions{through: proxy})
	agent.wantOnline(ph.identity)
	proxy.Freeze()
	agent.wantOffline(ph.identity)
	agent.send(r.liveMessage("anybody there").to(ph.key))
	agent.wantPeerOffline(ph.identity)
}
