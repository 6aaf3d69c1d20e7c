package agentknock

import (
	"slices"
	"testing"
	"time"

	peer "blindpost/shared/client/agentknock"
	"blindpost/shared/gateway"
)

// One step of a request fails. Before the second try, answers take all places of the device.
func TestSecondTryFindsTheWindowFull(t *testing.T) {
	for n, failed := 1, true; failed; n++ {
		p := newPhone(t, true)
		other, x := p.asks(1)[0], p.deals[0]
		p.acks(other)
		x.id = stageID(2, p.now)
		e := gateway.FrameEvent{Conn: p.client, ID: "request", Data: x.frame(peer.Message, peer.Request).Encode(), Text: true, At: p.now}
		p.failAt, p.failed, failed = p.ops+n, func() { failed = true }, false
		_, err := p.relay.Frame(t.Context(), e)
		p.failAt = 0
		for range DefaultLimits().DeviceOutstanding {
			p.says(peer.Resume, "", x.client, other)
		}
		if err != nil {
			_, err = p.relay.Frame(t.Context(), e)
		}
		if p.later(time.Minute); err != nil || !slices.Contains(p.read(), x.id) {
			t.Errorf("step %d fails, and the device does not get the request: %v", n, err)
		}
	}
}
