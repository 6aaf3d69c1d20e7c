package wake

import (
	"context"
	"testing"
	"time"

	"blindpost/internal/test/rig"
	"blindpost/shared/client/skald"
)

// pairedAgent is an agent whose paired phones are offline.
type pairedAgent struct {
	agent  *skald.Agent
	phones []skald.PublicKey
}

// phone is a phone that pairs and goes to sleep.
type phone struct {
	platform skald.Platform
	token    string
}

func newPairedAgent(t *testing.T, r *rig.Relay, phones ...phone) *pairedAgent {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	config := func() skald.Config {
		return skald.Config{Store: &skald.MemoryStore{}, OnEvent: func(context.Context, skald.Event) {}, Dial: skald.DialOptions{TLSConfig: r.TLS()}}
	}
	agent, err := skald.NewAgent(skald.AgentConfig{Config: config(), URL: "wss://" + r.Address, Policy: skald.TrustRelay})
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	run, stop := context.WithCancel(t.Context())
	go func() { defer close(done); _ = agent.Run(run) }()
	t.Cleanup(func() { stop(); <-done })
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(agent.WaitConnected(ctx))
	h := &pairedAgent{agent: agent}
	for _, ph := range phones {
		client, err := skald.NewClient(skald.ClientConfig{Config: config(), Platform: ph.platform, DeviceToken: ph.token})
		must(err)
		window, err := agent.StartPairing(ctx, skald.DefaultPairingTTL)
		must(err)
		must(client.Pair(ctx, window.QR))
		awake, sleep := context.WithCancel(ctx)
		gone := make(chan struct{})
		go func() { defer close(gone); _ = client.Run(awake) }()
		must(client.WaitConnected(ctx))
		sleep()
		<-gone
		h.phones = append(h.phones, client.Identity().PublicKey())
	}
	return h
}
