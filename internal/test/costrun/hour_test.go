//go:build grow

package costrun

import (
	"context"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/internal/aws/cost"
	sk "blindpost/shared/client/skald"
)

// The busy hour. Each phone has one session of its day. The moments at which phones are opened
// form a triangle, so that three of four are open at the peak. Soon after it, API Gateway ends
// all connections at once.
const (
	sessionTime = questions * betweenAsks
	firstOpens  = sleepBefore
	opensWithin = 2 * sessionTime
	peakAt      = firstOpens + opensWithin/2 + sessionTime/2
	peakTime    = 6 * time.Minute
	stormAt     = peakAt + peakTime/2 + time.Minute
)

// opensAt returns the time by which a share (0 to 1) of the phones has been opened. It is the inverse CDF of the
// triangular distribution.
func opensAt(share float64) time.Duration {
	x := math.Sqrt(share / 2)
	if share > 0.5 {
		x = 1 - math.Sqrt((1-share)/2)
	}
	return firstOpens + time.Duration(x*float64(opensWithin))
}

// openAt is the share of the phones that are open.
func openAt(at time.Duration) (share float64) {
	const steps = 1000
	for i := range steps {
		if d := at - opensAt((float64(i)+0.5)/steps); d >= 0 && d < sessionTime {
			share += 1.0 / steps
		}
	}
	return share
}

// times are durations of one kind.
type times []time.Duration

func (d times) quantile(q float64) time.Duration {
	if len(d) == 0 {
		return 0
	}
	slices.Sort(d)
	return d[int(q*float64(len(d)-1))]
}

// hour is what a run has measured.
type hour struct {
	households int
	account
	use, peak cost.Use
	most      int // functions at a time
	refused   map[string]int

	mu           sync.Mutex
	begin        time.Time
	stored, live int   // messages received
	atPeak, all  times // of live messages, from sender to receiver
	back         times // of peers, from the storm to their next authentication
	faults       map[string]int
}

// runHour simulates the busy hour for a number of households (a computer and its phones) under an account's quotas. The
// "storm" is the wave of reconnects after all connections are dropped.
func runHour(t *testing.T, seed uint64, households int, a account) *hour {
	r := &hour{households: households, account: a, faults: map[string]int{}}
	synctest.Test(t, func(t *testing.T) {
		const apart = 2 * time.Second // pairing is no part of the load
		r.begin = time.Now().Add(time.Duration(households)*apart + 10*time.Minute + scheduleOffset)
		until := func(d time.Duration) { time.Sleep(time.Until(r.begin.Add(d))) }
		s := open(t, maxAge, newQuotas(a))
		all := make([]*household, households)
		var wg sync.WaitGroup
		for n := range all {
			wg.Go(func() { all[n] = s.newHousehold(n, r.peer) })
			time.Sleep(apart)
		}
		wg.Wait()
		if slices.Contains(all, nil) {
			t.FailNow()
		}
		until(0)
		before := s.read()
		random := rand.New(rand.NewPCG(seed, 0))
		order := random.Perm(households * phones)
		for n, h := range all {
			h.connectTimeout = 10 * time.Minute
			// One more stored message goes right into the storm.
			at := stormAt - 5*time.Second + time.Duration(random.Int64N(int64(20*time.Second)))
			wg.Go(func() {
				until(at)
				h.sendToPhone(h.phones[0], storedBytes, false)
			})
			for i, phone := range h.phones {
				opens := opensAt((float64(order[n*phones+i])+0.5)/float64(len(order))) + time.Duration(random.Int64N(int64(betweenAsks)))
				wg.Go(func() { h.session(phone, r.begin.Add(opens)) })
			}
		}
		until(peakAt - peakTime/2)
		beforePeak := s.read()
		until(peakAt + peakTime/2)
		r.peak = s.read().since(beforePeak)
		until(stormAt)
		s.api.EndAll()
		wg.Wait()
		until(time.Hour)
		r.use = s.read().since(before)
		for _, h := range all { // the phone may have been asleep since the storm
			wg.Go(func() {
				ctx, closeApp := context.WithTimeout(t.Context(), 2*time.Minute)
				defer closeApp()
				if err := h.phones[0].Run(ctx); err != nil {
					t.Errorf("a phone ended: %v", err)
				}
			})
			time.Sleep(apart)
		}
		wg.Wait()
		s.quotas.mu.Lock()
		r.most = s.quotas.most
		r.refused = maps.Clone(s.quotas.refused)
		s.quotas.mu.Unlock()
		for _, h := range all {
			h.end()
			time.Sleep(apart)
		}
		time.Sleep(time.Minute)
		if dead := s.stack.Queues.Dead(s.stack.Ingress); len(dead) > 0 {
			t.Errorf("the ingress queue has %d dead letters, want none", len(dead))
		}
		if worst := s.log.problems(); worst != "" {
			t.Logf("logged: %s", worst)
		}
	})
	return r
}

// peer returns an event handler that records one peer's measurements.
func (r *hour) peer() func(context.Context, sk.Event) {
	cut := false
	return func(_ context.Context, e sk.Event) {
		r.mu.Lock()
		defer r.mu.Unlock()
		now := time.Since(r.begin)
		switch e := e.(type) {
		case sk.Disconnected:
			cut = !e.Final && (cut || (e.WasConnected && (now-stormAt).Abs() < time.Second))
		case sk.Connected:
			if cut {
				r.back = append(r.back, now-stormAt)
				cut = false
			}
		case sk.Dropped:
			r.faults["a message is dropped"]++
		case sk.Fault:
			r.faults[e.Err.Error()]++
		case sk.Message:
			if !e.Live {
				r.stored++
				return
			}
			r.live++
			took := time.Since(time.UnixMilli(e.Payload.TS))
			r.all = append(r.all, took)
			if (now - took - peakAt).Abs() < peakTime/2 {
				r.atPeak = append(r.atPeak, took)
			}
		}
	}
}
