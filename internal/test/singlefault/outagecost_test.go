//go:build aws

package singlefault

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/sns"

	"blindpost/internal/test/emulator/inprocess"
	"blindpost/shared/lambda/wiring"
)

// This file measures the figures of internal/bench/README.md on outages, and logs them. One fault never fills the four
// invocations of functions/message, and never reaches the limits of retries. Several households in an outage do both.

const (
	// queueLag is the usual time from a queue to its function.
	queueLag = 28 * time.Millisecond
	// promptDelay is the longest delay of a message that counts as normal.
	promptDelay = 2 * time.Second

	sleepers     = 5 // households whose phone sleeps
	sleeperEvery = time.Minute
	openAppEvery = 5 * time.Second

	// manyPeers lifts the limit of connections per address, because all peers of a test share one.
	manyPeers = "BLINDPOST_CONNECTIONS_PER_IP=1000"
)

// outageCost is what the households notice of one outage. Both times after it count from its end.
type outageCost struct {
	longestDelay time.Duration // of a message to an open app
	normalAfter  time.Duration // until the last late message has arrived there
	lastRing     time.Duration // on the sleeping phones
	rings        int
}

func (c outageCost) String() string {
	return fmt.Sprintf("longest delay %v, normal after %v, last ring after %v, %d rings",
		c.longestDelay.Round(10*time.Millisecond), c.normalAfter.Round(time.Second), c.lastRing, c.rings)
}

func TestDefaultStackOutageCost(t *testing.T) {
	const messages = sleepers * int(outageLength/sleeperEvery)
	const recovery = longestRetryPause + 2*time.Minute // the rate limit spreads the backlog over two minutes
	stalled := outageCost{longestDelay: outageLength + recovery, normalAfter: recovery, lastRing: recovery, rings: 3 * messages}
	pushesOnly := outageCost{longestDelay: promptDelay, lastRing: recovery, rings: messages}
	for _, tt := range []struct {
		name string
		// down hangs. If it is "", SNS answers late instead.
		down inprocess.Service
		// jobsQueue is set for the outages of SNS, because a stack with SNS has that queue.
		jobsQueue bool
		most      outageCost
	}{
		{name: "DynamoDB hangs", down: inprocess.ServiceTable, most: stalled},
		{name: "SQS hangs", down: inprocess.ServiceQueue, most: stalled},
		{name: "@connections hangs", down: inprocess.ServiceConnections, most: stalled},
		{name: "message stalls", down: serviceOf(wiring.Message), most: stalled},
		{name: "SNS hangs", down: inprocess.ServicePush, jobsQueue: true, most: pushesOnly},
		{name: "SNS answers late", jobsQueue: true, most: outageCost{longestDelay: promptDelay, rings: messages}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				got := measureOutage(t, tt.down, tt.jobsQueue)
				t.Logf("%v for %d messages", got, messages)
				isLate := got.longestDelay > tt.most.longestDelay || got.normalAfter > tt.most.normalAfter || got.lastRing > tt.most.lastRing
				if isLate || got.rings > tt.most.rings {
					t.Errorf("the outage has cost %v, want at most %v", got, tt.most)
				}
			})
		})
	}
}

// measureOutage also checks that each phone rings, and gets each message once and in order.
func measureOutage(t *testing.T, down inprocess.Service, jobsQueue bool) outageCost {
	var c *cloud
	var isSNSLate atomic.Bool
	c = startCloud(t, inprocess.Options{
		IdleLife: warm, JobsQueue: jobsQueue, Env: []string{manyPeers},
		OnInvoke: func(i *inprocess.Invocation) ([]byte, error) {
			time.Sleep(queueLag)
			return c.invoke(i)
		},
		OnCall: func(ctx context.Context, call inprocess.Call, do func() error) error {
			err := c.faults.call(ctx, call, do)
			if _, publishes := call.Input.(*sns.PublishInput); publishes && isSNSLate.Load() {
				return answerAfter(ctx, 4*time.Second, err) // longer than a function waits for a Web Push service
			}
			return err
		},
	}, injection{})
	c.expectOutage()
	awake, _ := c.connectedHousehold()
	asleep := c.nativeHouseholds(sleepers)

	c.faults.beginOutage(down)
	isSNSLate.Store(down == "")
	end := time.Now().Add(outageLength)
	time.AfterFunc(outageLength, func() { isSNSLate.Store(false) })
	var cost outageCost
	var running sync.WaitGroup
	sent := make([][]string, sleepers)
	for n, h := range asleep {
		running.Go(func() {
			time.Sleep(time.Duration(n) * sleeperEvery / sleepers)
			sent[n] = h.submitUntil(end, sleeperEvery)
		})
	}
	running.Go(func() { cost.rings, cost.lastRing = c.watchRings(end) })
	cost.longestDelay, cost.normalAfter = awake.watchOpenApp(end)
	running.Wait()

	for n, h := range asleep {
		if c.ringsOf(h.token) == 0 {
			t.Errorf("phone %d has not rung", n)
		}
		c.connect(h.phone.Run)
		c.wantExactly(&h.atPhone, sent[n]...)
	}
	c.checkAfterRetries()
	return cost
}

// answerAfter returns err after a delay, unless ctx ends first.
func answerAfter(ctx context.Context, delay time.Duration, err error) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(delay):
		return err
	}
}

// submitUntil sends stored messages without waiting for the relay, and returns their texts.
func (h *household) submitUntil(end time.Time, every time.Duration) (texts []string) {
	for ; time.Now().Before(end); time.Sleep(every) {
		text := strconv.Itoa(len(texts))
		if _, err := h.computer.Submit(h.ctx, h.phone.Identity().PublicKey(), h.payload(text)); err != nil {
			h.Errorf("Submit = %v, want nil", err)
		}
		texts = append(texts, text)
	}
	return texts
}

// watchOpenApp sends to a connected phone until well after the end of an outage, and times the arrivals.
func (h *household) watchOpenApp(end time.Time) (longestDelay, normalAfter time.Duration) {
	began := time.Now()
	texts := h.submitUntil(end.Add(outageLength), openAppEvery)
	h.wantExactly(&h.atPhone, texts...)
	for n, arrived := range h.atPhone.arrivals() {
		delay := arrived.Sub(began.Add(time.Duration(n) * openAppEvery))
		longestDelay = max(longestDelay, delay)
		if delay > promptDelay {
			normalAfter = max(normalAfter, arrived.Sub(end))
		}
	}
	return longestDelay, normalAfter
}

// watchRings counts the pushes to the sleeping phones for a quarter of an hour after the end of an outage.
func (c *cloud) watchRings(end time.Time) (rings int, last time.Duration) {
	for ; time.Since(end) < 15*time.Minute; time.Sleep(time.Second) {
		n := len(c.stack.SNS.Pushes()) - c.ringsOf(phoneToken) // without those for the open app
		if n > rings {
			rings = n
			last = max(0, time.Since(end).Round(time.Second))
		}
	}
	return rings, last
}

func (c *cloud) ringsOf(token string) (n int) {
	for _, p := range c.stack.SNS.Pushes() {
		if p.Token == token {
			n++
		}
	}
	return n
}
