package skald

import (
	"math"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/shared/dialect/skald/skaldpb"
)

func TestTheRelayLimitsAPairingWindow(t *testing.T) {
	for _, c := range []struct {
		name  string
		ttl   time.Duration
		limit uint32 // in seconds; with 0 the relay names no length
		want  time.Duration
	}{
		{"a default relay", time.Hour, 600, 10 * time.Minute},
		{"a raised limit", time.Hour, 86400, time.Hour},
		{"the longest duration", math.MaxInt64, 86400, 24 * time.Hour},
		{"more seconds than a frame holds", (math.MaxUint32 + 61) * time.Second, 86400, 24 * time.Hour},
		{"a silent relay", time.Hour, 0, MaxPairingTTL},
		{"a silent relay and a short window", time.Minute, 0, time.Minute},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newPipeRelay(t)
			r.misbehave(hooks{intercept: func(p *fakePeer, f *skaldpb.RelayFrame) bool {
				if start := f.GetPairingStart(); start != nil {
					ready := &skaldpb.PairingReady{Ttl: min(start.GetTtl(), c.limit)}
					p.out <- &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_PairingReady{PairingReady: ready}}
					return true
				}
				return false
			}})
			agent := r.agent(t, nil)
			next[Connected](t, agent.recorder)
			want := time.Now().Add(c.want)
			got, err := agent.StartPairing(t.Context(), c.ttl)
			if err != nil || !got.Expires.Equal(want) {
				t.Fatalf("%s: StartPairing(%v) ends at %v, %v, want %v", c.name, c.ttl, got.Expires, err, want)
			}
			if stored := agent.ledger.view().Window.Expires; !stored.Equal(want) {
				t.Errorf("%s: the stored window ends at %v, want %v", c.name, stored, want)
			}
		})
	}
}
