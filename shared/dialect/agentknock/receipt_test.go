package agentknock

import (
	"slices"
	"testing"

	peer "blindpost/shared/client/agentknock"
)

// A function has stored a response, and stalls before any of its later steps. Meanwhile the client
// resumes in another function, gets the response and acks it. The device must still get the ack
// ("stored") for its response before the receipt ("delivered").
func TestAckOfAResponseBeforeItsReceipt(t *testing.T) {
	for n, stalled := 1, true; stalled; n++ {
		p := newPhone(t, true)
		x := &testExchange{client: p.exchanges[0].client, id: p.asks(1)[0]}
		p.acks(x.id)
		p.read()
		fetch := func() {
			p.relay, p.knock = p.process()
			p.frame(p.client, string(x.frame(peer.Resume, "").Encode()))
			p.frame(p.client, string(x.frame(peer.Ack, peer.Response).Encode()))
		}
		p.stallAt = p.ops + n
		p.meanwhile = func() { stalled = true; fetch() }
		stalled = false
		p.says(peer.Message, peer.Response, x.client, x.id)
		p.stallAt = 0
		fetch()
		if got := p.read(); !slices.Contains(got, peer.Receipt) || got[0] != peer.Ack || (!stalled && len(got) != 2) {
			t.Errorf("step %d: the device is sent %s, want an ack and then a receipt", n, got)
		}
	}
}
