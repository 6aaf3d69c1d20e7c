//go:build aws

package singlefault

import (
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/internal/test/emulator/inprocess"
)

// slowFrames gives each frame the latency of a warm function, and on demand that of a long or a short cold start.
type slowFrames struct{ nextIsCold, nextIsSlow atomic.Bool }

func (s *slowFrames) invoke(i *inprocess.Invocation) ([]byte, error) {
	if i.Trigger != inprocess.DefaultRoute {
		return i.Run()
	}
	switch {
	case s.nextIsCold.Swap(false):
		time.Sleep(1500 * time.Millisecond)
	case s.nextIsSlow.Swap(false):
		time.Sleep(time.Second)
	}
	defer time.Sleep(30 * time.Millisecond) // the peer has its answer before the front has the function's
	return i.Run()
}

func (s *slowFrames) startCloud(t *testing.T) *cloud {
	o := behindFront
	o.OnInvoke = s.invoke
	return startCloud(t, o, injection{})
}

// A live message behind a stored one travels in an envelope, and is dropped if that is older than the phone's connection.
func TestDefaultStackWithAFrontStreamsToANewConnectionAfterAColdStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var frames slowFrames
		c := frames.startCloud(t)
		h, _ := c.connectedHousehold()
		phone := h.phone.Identity().PublicKey()
		frames.nextIsCold.Store(true)
		for n := range 25 {
			if n == 2 {
				h.phone.Reconnect()
			}
			c.must(h.computer.Send(c.ctx, phone, h.payload("stored"), false))
			c.must(h.computer.Send(c.ctx, phone, h.payload(strconv.Itoa(n)), true))
			time.Sleep(200 * time.Millisecond)
		}
		c.settle()
		for n := 3; n < 25; n++ {
			if !h.atPhone.has(strconv.Itoa(n)) {
				t.Fatalf("the phone received %q, want each live message after its reconnect", h.atPhone.all())
			}
		}
	})
}

func TestDefaultStackWithAFrontConfirmsToASteadySenderAfterAColdStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var frames slowFrames
		c := frames.startCloud(t)
		c.plain = true
		h, closeApp := c.connectedHousehold()
		h.tellPhone("read")
		time.Sleep(time.Second)
		frames.nextIsCold.Store(true)
		for range 25 {
			time.Sleep(200 * time.Millisecond)
			h.tellComputer("steady")
		}
		closeApp()
		c.settle()
		if n := h.pushedMessages(); n != 0 {
			t.Errorf("the phone got %d pushes, want none for a message that it has read", n)
		}
	})
}

// A plain sender reconnects while its last message waits for a cold start, and its Auth needs a cold start too. No queue
// keeps the end of the old connection behind that message, so the end must wait for its whole second after the Auth.
func TestDefaultStackWithAFrontKeepsTheLastFrameOfAReplacedConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var frames slowFrames
		c := frames.startCloud(t)
		c.plain = true
		h, _ := c.connectedHousehold()
		frames.nextIsCold.Store(true)
		h.tellPhone("before")
		time.Sleep(100 * time.Millisecond)
		frames.nextIsSlow.Store(true)
		h.computer.Reconnect()
		time.Sleep(time.Millisecond) // the library notices the end of its connection
		h.tellPhone("after")
		c.wantExactly(&h.atPhone, "before", "after")
		c.checkAfterRetries()
	})
}
