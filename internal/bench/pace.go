package bench

import (
	"iter"
	"math/rand/v2"
	"time"
)

// pacers is how many goroutines send at a fixed rate.
const pacers = 2

// latency sends at a fixed mean rate: bursts of some messages, at random times
// that do not depend on the relay (a Poisson process), each from a random pair.
// What was due in the warm-up is not counted.
func (r *liveRun) latency(relay Relay, what string, rate float64, burst int, warmup, measure time.Duration) (histogram, error) {
	begin := time.Since(r.clock)
	r.recordFrom.Store(int64(begin + warmup))
	watch := start(relay, what, warmup+measure)
	err := r.pool.each(pacers, pacers, func(i int) error {
		var mine []*pair
		for k := i; k < len(r.pairs); k += pacers {
			mine = append(mine, r.pairs[k])
		}
		if len(mine) == 0 {
			return nil
		}
		share := rate * float64(len(mine)) / float64(len(r.pairs))
		gap := float64(time.Second) * float64(burst) / share
		return r.pace(mine, begin, begin+warmup+measure, gap, burst)
	})
	if err == nil {
		err = r.settle()
	}
	watch.stop()
	return r.latencies(), err
}

// latencies are those of all pairs.
func (r *liveRun) latencies() (all histogram) {
	for _, p := range r.pairs {
		p.latencyMu.Lock()
		all.merge(&p.latency)
		p.latencyMu.Unlock()
	}
	return all
}

// pace sends bursts from random pairs between at and end, on average gap nanoseconds apart. A burst
// that is behind schedule is still sent, and its latency counts from the scheduled time.
func (r *liveRun) pace(pairs []*pair, at, end time.Duration, gap float64, burst int) error {
	for at := range sendTimes(at, time.Duration(r.recordFrom.Load()), end, gap) {
		if wait := at - time.Since(r.clock); wait > 0 {
			if err := r.pool.pause(wait); err != nil {
				return err
			}
		}
		if err := pairs[rand.IntN(len(pairs))].send(burst, at); err != nil {
			return err
		}
	}
	return nil
}

// sendTimes are random times between at and end, gap nanoseconds apart on average. At least one
// lies after from: at a low rate a short measurement would otherwise have no sample.
func sendTimes(at, from, end time.Duration, gap float64) iter.Seq[time.Duration] {
	return func(yield func(time.Duration) bool) {
		for sampled := false; ; sampled = at >= from {
			at += time.Duration(rand.ExpFloat64() * gap)
			if (at >= end && sampled) || !yield(min(at, end)) {
				return
			}
		}
	}
}
