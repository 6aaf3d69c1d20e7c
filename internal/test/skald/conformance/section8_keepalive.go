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
	agent.WantOnline(all[1])
	quiet.WantOnline(all[1])

	ignoresPings.wantEnd()
	if took := time.Since(since); took < shortKeepalive.IdleTimeout-150*time.Millisecond {
		t.Errorf("the idle connection was closed after %v, want %v", took, shortKeepalive.IdleTimeout)
	}
	agent.WantOffline(all[1])
	quiet.WantOffline(all[1])
	if err := quiet.await(waitTimeout, func() bool { return quiet.pings >= 3 }); err != nil {
		t.Fatal("pings do not come at their interval")
	}
	quiet.wantPresence(h.agent, all[0].Identity)
}

// The same for a network that has died without telling anybody.
func section8Silent(t *testing.T, r *relay) {
	h := r.namespace(t)
	agent := h.dialAgent()
	ph := h.phone(agent)
	proxy := r.proxy(t)
	ph.dial(dialOptions{through: proxy})
	agent.WantOnline(ph)
	proxy.Freeze()
	agent.WantOffline(ph)
	agent.send(r.liveMessage("anybody there").To(ph.Pub))
	agent.WantPeerOffline(ph)
}
