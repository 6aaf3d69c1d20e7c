package scenarios

import (
	"syscall"
	"testing"
	"time"

	"blindpost/internal/test/bubble"
)

func TestKnockWakeOutlastsAFullDisk(t *testing.T) {
	for name, leavesFirst := range map[string]bool{"the device leaves meanwhile": false, "a delayed wake is due meanwhile": true} {
		t.Run(name, func(t *testing.T) {
			var disk bubble.Disk
			inBubble(t, func(_ *testing.T, w *world) {
				w.Loud = true
				w.Failing = true
				device, deviceConn, m := w.pair()
				w.must(device.peer.SetPush(w.stepContext(), "the-fid-of-the-phone"))
				c := device.dial(m)
				if leavesFirst {
					deviceConn.Close()
					w.Settle()
					c.publish(m.ID, newID())
					device.wantPushes(1)
				}
				c.publish(m.ID, newID())
				w.Settle()

				disk.Fail(syscall.ENOSPC)
				deviceConn.Close()
				w.Sleep(20 * time.Minute)
				disk.Recover()
				w.Sleep(time.Minute)
				device.wantPushes(1)
			}, disk.Install)
		})
	}
}
