//go:build aws

package singlefault

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/internal/test/emulator/inprocess"
)

func TestDefaultStackKeepsABurstBeforeAReconnect(t *testing.T) {
	run(t, inprocess.Options{IdleLife: warm}, scenario{run: burstAndReconnect(20), plain: true}, injection{})
}

// The front reads a frame only when a function has handled the one before, so most of the burst is still unread when the
// new connection replaces the old one.
func TestBinaryFrontKeepsABurstBeforeAReconnect(t *testing.T) {
	run(t, behindFront, scenario{run: burstAndReconnect(20), plain: true}, injection{})
}

// A backlog can outlast the second after which the relay ends a replaced connection. Its rest is lost then, but the
// messages that arrive are in order.
func TestBinaryFrontKeepsTheOrderBehindALongBurst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c *cloud
		o := behindFront
		o.OnInvoke = func(i *inprocess.Invocation) ([]byte, error) {
			time.Sleep(200 * time.Millisecond)
			return c.invoke(i)
		}
		c = startCloud(t, o, injection{})
		c.plain = true
		h := c.pairedHousehold()
		texts := h.sendBurstAndReconnect(20)
		c.settle()
		c.connect(h.phone.Run)
		c.settle()
		arrived := len(h.atPhone.all())
		if arrived < 2 || arrived >= len(texts) {
			t.Fatalf("%d of %d messages arrived, want a part", arrived, len(texts))
		}
		c.wantExactly(&h.atPhone, append(texts[:arrived-1], afterReconnect)...)
		c.checkAfterRetries()
	})
}

const afterReconnect = "after the reconnect"

// A computer writes n messages to a sleeping phone, connects again at once, and writes one more.
func burstAndReconnect(n int) func(*cloud) {
	return func(c *cloud) {
		h := c.pairedHousehold()
		texts := h.sendBurstAndReconnect(n)
		c.settle()
		c.connect(h.phone.Run)
		c.wantExactly(&h.atPhone, texts...)
	}
}

// sendBurstAndReconnect returns the texts that it has sent, the last of which is afterReconnect.
func (h *household) sendBurstAndReconnect(n int) (texts []string) {
	for i := range n {
		texts = append(texts, strconv.Itoa(i))
	}
	h.tellPhone(texts...)
	h.computer.Reconnect()
	time.Sleep(time.Millisecond) // the library ends the connection
	h.tellPhone(afterReconnect)
	return append(texts, afterReconnect)
}
