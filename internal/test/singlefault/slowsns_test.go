//go:build aws

package singlefault

import (
	"context"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/internal/test/emulator/inprocess"
)

// nativeHouseholds pairs n households whose phones get their pushes through SNS.
func (c *cloud) nativeHouseholds(n int) (all []*household) {
	for i := range n {
		h := c.newHouseholdOf(byte(10+2*i), phoneToken+strconv.Itoa(i))
		h.pair()
		all = append(all, h)
	}
	return all
}

// The pushes through a hanging SNS occupy the sweeper's two invocations, which Web Push needs too.
func TestDefaultStackWebPushWhileSNSHangs(t *testing.T) {
	const most = 11 * time.Second
	synctest.Test(t, func(t *testing.T) {
		c := startCloud(t, inprocess.Options{IdleLife: warm, JobsQueue: true, Env: []string{manyPeers}}, injection{})
		c.expectOutage()
		browser := c.householdWithBrowser()
		natives := c.nativeHouseholds(2)

		c.faults.beginOutage(inprocess.ServicePush)
		end := time.Now().Add(outageLength)
		var running sync.WaitGroup
		for _, h := range natives {
			running.Go(func() { h.submitUntil(end, time.Minute) })
			time.Sleep(time.Second)
		}
		var longest time.Duration
		for ; time.Now().Before(end); time.Sleep(7 * time.Second) {
			before := c.webPush.rings.Load()
			sent := time.Now()
			browser.tellPhone("news")
			for c.webPush.rings.Load() == before && c.ctx.Err() == nil {
				time.Sleep(100 * time.Millisecond)
			}
			longest = max(longest, time.Since(sent))
		}
		running.Wait()
		t.Logf("a Web Push took up to %v", longest)
		if longest > most {
			t.Errorf("a Web Push took %v, want at most %v", longest, most)
		}
		for _, h := range natives {
			c.await("a ring through SNS", func() bool { return c.ringsOf(h.token) > 0 })
		}
		c.checkAfterRetries()
	})
}

// SNS does at once what it is asked, and answers each call late. A process that lacks the phone's endpoint makes two
// calls, and would ring twice if the first left too little time for the second.
func TestDefaultStackRingsOnceThroughASlowSNS(t *testing.T) {
	for _, delay := range []time.Duration{4 * time.Second, 8 * time.Second} {
		t.Run(delay.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var isSlow atomic.Bool
				c := startCloud(t, inprocess.Options{
					IdleLife: warm, JobsQueue: true, Env: []string{manyPeers},
					OnCall: func(ctx context.Context, call inprocess.Call, do func() error) error {
						if call.Service == inprocess.ServicePush && isSlow.Load() {
							return answerAfter(ctx, delay, do())
						}
						return do()
					},
				}, injection{})
				h := c.nativeHouseholds(1)[0]
				isSlow.Store(true)
				sent := h.submitUntil(time.Now().Add(outageLength), time.Minute)
				c.checkAfterRetries()
				if got := c.ringsOf(h.token); got != len(sent) {
					t.Errorf("the phone rang %d times for %d messages", got, len(sent))
				}
			})
		})
	}
}
