//go:build aws

package singlefault

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/internal/app/inbox"
	"blindpost/internal/test/emulator/inprocess"
	"blindpost/shared/lambda/wiring"
)

// An outage begins at each point of these scenarios in turn. outagecost_test.go has Skald's messages.
func TestDefaultStackInAnOutage(t *testing.T) {
	testScenarios(t, inprocess.Options{IdleLife: warm}, []scenario{
		{name: "agentknock-exchange", run: agentknockExchange, sustained: true},
		{name: "aelos-command", run: aelosCommand, sustained: true},
		{name: "due-alarm", run: dueAlarm, sustained: true},
	})
}

// A computer has checked in and died. Its alarm becomes one stored message with a ring, and not before the deadline.
func dueAlarm(c *cloud) {
	const within = time.Minute
	h := c.householdWithBrowser()
	in, stop := h.startInboxWithAlarms()
	checkIn := inbox.CheckIn{Name: "nas", Within: within, Text: private, At: time.Now()}
	_, err := inbox.Of(in).CheckIn(c.ctx, checkIn, inbox.Options{})
	c.must(err)
	stop()
	time.Sleep(time.Second)

	c.faults.begin()
	// After an outage the computer gets its whole time again.
	c.awaitAfter(2*within+2*time.Minute, "the alarm's message", func() bool { return c.items("message") > 0 })
	if took := time.Since(checkIn.At); took < within {
		c.Errorf("the alarm fired after %v, want at least %v", took, within)
	}
	c.await("a ring", func() bool { return c.webPush.rings.Load() > 0 })
	c.finally(func() {
		if stored := c.items("message"); stored != 1 {
			c.Errorf("the alarm has become %d messages, want 1", stored)
		}
	})
}

// A computer checks in every minute throughout. docs/app/alarms-reference.md says which outages fire its alarm.
func TestDefaultStackAndTheAlarmOfALivingComputer(t *testing.T) {
	for _, tt := range []struct {
		name   string
		down   inprocess.Service
		within time.Duration
		fires  int
	}{
		{"the sweeper shares the outage", inprocess.ServiceTable, 3 * time.Minute, 0},
		{"only the sweeper stalls", serviceOf(wiring.Sweeper), 3 * time.Minute, 0},
		{"message stalls for less than the alarm's time", serviceOf(wiring.Message), 10 * time.Minute, 0},
		{"SQS hangs for less than the alarm's time", inprocess.ServiceQueue, 10 * time.Minute, 0},
		{"@connections hangs for less than the alarm's time", inprocess.ServiceConnections, 10 * time.Minute, 0},
		{"message stalls for longer than the alarm's time", serviceOf(wiring.Message), 3 * time.Minute, 1},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := startCloud(t, inprocess.Options{IdleLife: warm}, injection{})
				c.expectOutage()
				in, _ := c.householdWithBrowser().startInboxWithAlarms()
				var accepted atomic.Int64
				c.start(func(ctx context.Context) {
					for minutes := time.Tick(time.Minute); ctx.Err() == nil; {
						checkIn := inbox.CheckIn{Name: "nas", Within: tt.within, Text: private, At: time.Now()}
						if _, err := inbox.Of(in).CheckIn(ctx, checkIn, inbox.Options{}); err == nil {
							accepted.Add(1)
						}
						select {
						case <-minutes:
						case <-ctx.Done():
						}
					}
				})
				time.Sleep(90 * time.Second)
				c.faults.beginOutage(tt.down)
				time.Sleep(outageLength)
				before := accepted.Load()
				time.Sleep(tt.within)
				c.checkAfterRetries()
				if accepted.Load() == before {
					t.Error("no check-in was accepted after the outage")
				}
				if got := c.logged("an alarm has fired"); got != tt.fires {
					t.Errorf("the alarm has fired %d times, want %d", got, tt.fires)
				}
			})
		})
	}
}
