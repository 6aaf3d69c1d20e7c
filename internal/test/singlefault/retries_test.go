//go:build aws

package singlefault

import (
	"bytes"
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/internal/test/emulator/inprocess"
	"blindpost/internal/wire/frameretry"
	"blindpost/shared/gateway/apigw"
)

// queueOutage makes SQS refuse some calls, each after a delay.
type queueOutage struct {
	refusals atomic.Int64
	delay    time.Duration
}

func (o *queueOutage) call(_ context.Context, c inprocess.Call, do func() error) error {
	if c.Service != inprocess.ServiceQueue || o.refusals.Add(-1) < 0 {
		return do()
	}
	time.Sleep(o.delay)
	return errInjected
}

// withoutOffer hides the offer of retries, which older functions do not make and an older front does not read.
func withoutOffer(i *inprocess.Invocation) ([]byte, error) {
	out, err := i.Run()
	return bytes.ReplaceAll(out, []byte(frameretry.Header), []byte("Unknown")), err
}

// SQS refuses the push job of the first of three messages, perhaps several times.
func TestDefaultStackWithAFrontRetriesOrGivesUp(t *testing.T) {
	for _, tt := range []struct {
		name     string
		refusals int64
		delay    time.Duration
		onInvoke func(*inprocess.Invocation) ([]byte, error)
		givesUp  bool
	}{
		{name: "once", refusals: 1},
		{name: "four times", refusals: 4},
		{name: "five times", refusals: 5, givesUp: true},
		{name: "until the time is up", refusals: 3, delay: 12 * time.Second, givesUp: true},
		// Without a delay, the close could come before the agent has written all three messages. The agent would then
		// rightly send the rest on its next connection.
		{name: "with an older release", refusals: 1, delay: 100 * time.Millisecond, onInvoke: withoutOffer, givesUp: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				outage := &queueOutage{delay: tt.delay}
				o := behindFront
				o.OnCall = outage.call
				o.OnInvoke = tt.onInvoke
				c := startCloud(t, o, injection{})
				c.plain = true
				h := c.pairedHousehold()
				outage.refusals.Store(tt.refusals)
				if !tt.givesUp {
					h.ringAndFetch(0, "first", "second", "third")
					c.checkAfterRetries()
					return
				}
				h.tellPhone("first", "second", "third")
				time.Sleep(30 * time.Second)
				if n := c.logged(apigw.GaveUpMessage); n != 1 {
					t.Errorf("the log contains %q %d times, want once", apigw.GaveUpMessage, n)
				}
				c.connect(h.phone.Run)
				c.settle()
				if got := h.atPhone.all(); len(got) != 1 {
					t.Errorf("the phone received %q, want nothing after the frame that was given up", got)
				}
			})
		})
	}
}
