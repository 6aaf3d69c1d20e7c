package scenarios

import (
	"errors"
	"testing"

	knockpeer "blindpost/shared/client/agentknock"
)

// A device that leaves the setting admitted is shut out with its clients, and finds its messages when it is back.
func TestRemoved_IsShutOutAndKeepsItsData(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		w.setAdmission("open")
		device, deviceConn, m := w.pair()
		c := device.dial(m)
		deviceConn.Close()
		w.Settle()
		c.publish(m.ID, newID())
		deviceConn, _ = device.open()
		w.setAdmission("ask", device.group())

		w.setAdmission("ask")
		c.wantClosed(4004)
		deviceConn.wantClosed(4004)
		_, ofClient := m.Dial(w.stepContext(), knockpeer.Options{})
		_, ofDevice := device.peer.Dial(w.stepContext(), knockpeer.Options{})
		for _, err := range []error{ofClient, ofDevice, device.peer.Claim(w.stepContext())} {
			if refusal, ok := errors.AsType[*knockpeer.Refusal](err); !ok || refusal.Status != 403 {
				t.Errorf("refused with %v, want 403", err)
			}
		}

		w.setAdmission("ask", device.group())
		if _, waited := device.open(); len(waited) == 0 {
			t.Error("no message waits for the device, want the request")
		}
		device.dial(m)
	})
}
