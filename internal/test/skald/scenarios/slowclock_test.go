package scenarios

import (
	"testing"
	"time"

	"blindpost/shared/client/skald"
)

// Both ends have the bubble's clock. So the commands are dated such that they become fresh when a device's clock would be
// corrected. The relay must bear with the missing acknowledgement until then.
func TestACommandWaitsForTheClockOfADevice(t *testing.T) {
	for _, correctedAfter := range []time.Duration{25 * time.Second, 170 * time.Second} {
		t.Run(correctedAfter.String(), func(t *testing.T) {
			inBubble(t, func(_ *testing.T, w *world) {
				device := w.libAgent(w.binary())
				phone := device.phone()
				phone.wake()
				device.stop()
				date := time.Now().Add(skald.Freshness + correctedAfter)
				for _, p := range []skald.Payload{note("open"), note("close")} {
					p.TS = date.UnixMilli()
					receipt, err := phone.Submit(w.within(time.Minute), p)
					w.must(err)
					w.wantAccepted([]*skald.Receipt{receipt})
				}
				device.run(device.Run, device.WaitConnected)
				w.Sleep(correctedAfter - 5*time.Second)
				device.wantIDs(nil)
				w.Sleep(10 * time.Second)
				device.wantIDs([]string{"open", "close"})
				w.Sleep(time.Hour)
				device.wantIDs([]string{"open", "close"})
				w.WantAgrees()
			})
		})
	}
}
