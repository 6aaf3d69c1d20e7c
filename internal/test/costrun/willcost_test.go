package costrun

import (
	"context"
	"crypto/tls"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/internal/aws/cost"
	"blindpost/internal/test/util/shortform"
	sk "blindpost/shared/client/skald"
)

func TestCostOfAWill(t *testing.T) {
	shortform.Skip(t)
	for _, jobsQueue := range []bool{false, true} {
		idle := monthOfADevice(t, jobsQueue, nil)
		plain := monthOfADevice(t, jobsQueue, func(*sk.AgentConfig) {}).beyond(idle, 1)
		with := monthOfADevice(t, jobsQueue, func(c *sk.AgentConfig) {
			c.Will = &sk.Will{After: 10 * time.Minute, Body: map[string]string{"text": "Your boiler is offline"}}
		}).beyond(idle, 1)
		added := with.beyond(plain, 1)
		t.Logf("jobs-queue %v: a month costs %.4f USD, and a will adds %.5f, or %.1f %%", jobsQueue, plain.bill, added.bill, 100*added.bill/plain.bill)
		if added.bill > plain.bill/10 {
			t.Error("a will adds more than a tenth")
		}
		if !jobsQueue {
			wantUnitPrice(t, "a last will of that computer", added)
		}
	}
}

// monthOfADevice prices a stack with one connected device, or with none if configure is nil.
func monthOfADevice(t *testing.T, jobsQueue bool, configure func(*sk.AgentConfig)) (month charge) {
	const run = 4 * maxAge
	synctest.Test(t, func(t *testing.T) {
		s := openVariant(t, 1, maxAge, nil, variant{jobsQueue: jobsQueue})
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		if configure != nil {
			h := s.newHousehold(0, nil)
			h.end()
			configure(&h.config)
			h.config.Dial.TLSConfig.CurvePreferences = []tls.CurveID{tls.X25519}
			agent, err := sk.NewAgent(h.config)
			if err != nil {
				t.Fatal(err)
			}
			running.Go(func() { _ = agent.Run(ctx) })
		}
		time.Sleep(time.Until(time.Now().Truncate(time.Hour).Add(time.Hour + scheduleOffset)))
		before := s.read()
		time.Sleep(run)
		use := s.read().since(before)
		use.Table.Bytes = 0 // storage is billed by the month, and not by the run
		// The bill knows only the FIFO queue, whose requests cost a little more.
		frames, jobs := use.Queues["ingress"], use.Queues["jobs"]
		frames.Sends += jobs.Sends + jobs.Receives + jobs.Deletes + jobs.Postpones
		use.Queues = map[string]cost.Queue{"ingress": frames}
		month = charge{bill: priceOf(t, use), brake: brakeCount(use, 0)}.beyond(charge{}, daysAMonth*float64(24*time.Hour/run))
		cancel()
		running.Wait()
		time.Sleep(time.Minute) // let the disconnect be handled
	})
	return month
}
