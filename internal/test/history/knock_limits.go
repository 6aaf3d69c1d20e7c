package history

import "time"

// requestAcked is called when the relay has acknowledged an Agentknock request. It records the push that is now due,
// and checks that the device has no more open exchanges than the configured limit.
func (k *knockWorkload) requestAcked(e *exchange) {
	k.h.pushes = max(k.h.pushes, e.pushes)
	open := 0
	for _, o := range k.exchanges {
		if o.acked[request] && !o.completing && !o.unwanted && o.client.wanted != "revoked" {
			open++
		}
	}
	if open > k.h.Open {
		k.h.fail("cap", "%d exchanges are open with %s", open, e.id)
	}
}

// pairingOff lets an unknown client pair while the device sleeps. The device turns pairing off
// before it connects. That must end the pairing, and the next one must be refused.
func (k *knockWorkload) pairingOff() {
	h := k.h
	k.device.sleep()
	k.pair().unwanted = true
	h.after(5*time.Second, func() {
		h.running.Go(func() {
			err := k.post("pairing", k.device.token, `{"enabled":false}`)
			h.do(func() {
				if err != nil {
					h.fail("protocol", "the device cannot turn pairing off: %v", err)
				}
				k.pair().unwanted = true
				k.device.wake()
			})
		})
	})
}
