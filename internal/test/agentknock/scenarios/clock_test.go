package scenarios

import (
	"sync/atomic"
	"testing"
	"time"

	knockpeer "blindpost/shared/client/agentknock"
	"blindpost/shared/standalone"
)

// The relay sends an offline device at most one push in 30 s. After the relay's clock is set back, a
// new request must still cause a push within that interval, although the last push seems to be in the
// future.
func TestKnockWakeWhenTheClockIsSetBack(t *testing.T) {
	for _, back := range []time.Duration{time.Second, 20 * time.Second, time.Minute, time.Hour, 30 * 24 * time.Hour} {
		for _, wakes := range []int{1, 2} {
			t.Run(back.String(), func(t *testing.T) {
				var skew atomic.Int64
				inBubble(t, func(_ *testing.T, w *world) {
					device, m, c := w.sleeping()
					for range wakes {
						c.publish(m.ID, newID())
					}
					w.Sleep(35 * time.Second)
					device.wantPushes(wakes)
					skew.Store(-int64(back))
					c.publish(m.ID, knockpeer.NewID(time.Now().Add(-back)))
					w.Sleep(31 * time.Second)
					device.wantPushes(1)
					w.Sleep(5 * time.Minute)
					device.wantPushes(0)
				}, func(c *standalone.Config) {
					c.Now = func() time.Time { return time.Now().Add(time.Duration(skew.Load())) }
				})
			})
		}
	}
}
