package costrun

import (
	"context"
	"math/rand/v2"
	"time"

	"blindpost/internal/test/emulator/apigwtest"
	"blindpost/shared/base/backoff"
)

const (
	refusedFrames = 0.05
	// killChance is for each step of a process; a stored message takes about ten.
	killChance = 0.003
)

// jitters are how long API Gateway holds a frame, at most. The last is above the time after which
// the library sends again, so an envelope can arrive after its copy.
var jitters = []time.Duration{5 * time.Millisecond, 300 * time.Millisecond, 300 * time.Millisecond, 8 * time.Second}

func upTo(random *rand.Rand, d time.Duration) time.Duration {
	return time.Duration(random.Int64N(int64(d)))
}

// injectFaults injects random faults into the simulation and the household until ctx ends, and then
// turns them off.
func (s *simulation) injectFaults(ctx context.Context, seed uint64, h *household) {
	random := rand.New(rand.NewPCG(seed, 1))
	s.killer.start(seed, killChance)
	defer s.killer.stop()
	defer s.api.SetDispatch(apigwtest.Dispatch{Refuse: -1})
	faults := []func(){
		func() { s.quotas.exhaust(upTo(random, time.Minute)) },
		func() { s.quotas.exhaust(upTo(random, 10*time.Second)) },
		h.agent.Reconnect,
		func() { h.phones[random.IntN(phones)].Reconnect() },
		s.api.EndAll,
		s.api.Vanish,
	}
	for {
		s.api.SetDispatch(apigwtest.Dispatch{Jitter: jitters[random.IntN(len(jitters))], Refuse: refusedFrames})
		if backoff.Sleep(ctx, upTo(random, 2*time.Minute)) != nil {
			return
		}
		faults[random.IntN(len(faults))]()
	}
}

// faultCounts returns how often each kind of fault has occurred.
func (s *simulation) faultCounts() map[string]int {
	f := s.api.Faults()
	counts := map[string]int{
		"a frame was reordered":   f.Reordered,
		"a frame was refused":     f.Refused,
		"Lambda throttled frames": s.quotas.refusals("message"),
	}
	for _, before := range []step{stepRead, stepWrite, stepTransaction, stepPost, stepJob, stepReturn} {
		counts["a process was killed before "+string(before)] = s.killer.killedBefore(before)
	}
	return counts
}
