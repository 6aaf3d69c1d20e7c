//go:build aws

package singlefault

import (
	"slices"
	"testing"
	"time"

	"blindpost/internal/test/emulator/inprocess"
	"blindpost/internal/test/harness"
	"blindpost/shared/client/skald"
)

// householdWithBrowser is pairedHousehold for a phone with a Web Push subscription.
func (c *cloud) householdWithBrowser() *household {
	h := c.newHousehold()
	subscription := harness.Subscription(c, "https://"+pushServiceHost+"/"+private)
	var err error
	h.phone, err = skald.NewClient(skald.ClientConfig{Config: c.peerConfig(2, &h.atPhone), DeviceToken: subscription, Platform: skald.PlatformAndroid})
	c.must(err)
	h.pair()
	return h
}

// wantRings waits for the first Web Push to ring, and checks at the end that no more than most have.
func (c *cloud) wantRings(usual time.Duration, most int64) {
	c.Helper()
	c.awaitAfter(usual, "a ring", func() bool { return c.webPush.rings.Load() > 0 })
	c.finally(func() {
		if got := c.webPush.rings.Load(); got > most {
			c.Errorf("the browser rang %d times, want at most %d", got, most)
		}
	})
}

// The push service stalls until the push has become a wake.
func webPushStall(c *cloud) {
	h := c.householdWithBrowser()
	c.webPush.stalling.Store(true)
	c.faults.begin()
	h.tellPhone("first")
	time.Sleep(3 * time.Minute)
	c.webPush.stalling.Store(false)
	c.wantRings(5*time.Minute, 2) // a fault at the fourth attempt adds the pause before the fifth
}

// The push service refuses until the wake of the last message has replaced those of the others.
func webPushOutage(c *cloud) {
	h := c.householdWithBrowser()
	c.webPush.refusing.Store(true)
	for _, text := range []string{"first", "second", "third"} {
		h.tellPhone(text)
		c.settle()
	}
	c.faults.begin()
	h.tellPhone("last")
	time.Sleep(5 * time.Second)
	c.webPush.refusing.Store(false)
	c.wantRings(0, 3)
}

// A phone vanishes while it fetches a full window of messages. The next message is not posted, and must still be pushed.
func stalledBacklog(c *cloud) {
	const window, perMinute = 128, 32
	h := c.pairedHousehold()
	for range window / perMinute {
		h.tellPhone(slices.Repeat([]string{"backlog"}, perMinute)...)
		c.settle()
	}
	h.stopComputer()
	closeApp := c.connect(h.phone.Run)
	c.must(h.phone.WaitConnected(c.ctx))
	c.api.Vanish()
	closeApp()
	c.connect(h.computer.Run)
	c.must(h.computer.WaitConnected(c.ctx))
	time.Sleep(2 * time.Second)                        // the window has been posted, and its acknowledgement is not overdue yet
	if stored := c.items("message"); stored < window { // presence events count too
		c.Fatalf("%d messages are unacknowledged, want at least %d", stored, window)
	}

	c.faults.begin()
	h.tellPhone("behind")
	c.awaitAfter(10*time.Second, "the push of the last message", func() bool { return h.pushedMessages() == window+1 })
}

// The last pauses between unanswered pushes are longer than SQS can delay a message, and than the relay hides one.
func TestDefaultStackRingsAfterALongStall(t *testing.T) {
	run(t, inprocess.Options{IdleLife: warm}, scenario{run: longStall}, injection{})
}

func TestOtherStacksRingAfterALongStall(t *testing.T) {
	run(t, inprocess.Options{IdleLife: warm, JobsQueue: true}, scenario{run: longStall}, injection{})
}

func longStall(c *cloud) {
	h := c.householdWithBrowser()
	c.webPush.stalling.Store(true)
	h.tellPhone("first")
	h.stopComputer()
	time.Sleep(4 * time.Hour)
	c.webPush.stalling.Store(false)
	c.wantRings(150*time.Minute, 1)
	if got := c.webPush.requests.Load(); got != 10 {
		c.Errorf("the push service got %d requests, want 10", got)
	}
}
