package agentknock

import (
	"slices"
	"strings"
	"testing"

	peer "blindpost/shared/client/agentknock"
)

// aborted begins an exchange, which its client completes before the device has acked the request.
func (p *phone) aborted() *testExchange {
	x := &testExchange{client: p.exchanges[0].client, id: p.asks(1)[0]}
	p.frame(p.client, string(x.frame(peer.Message, peer.Completion).Encode()))
	return x
}

// The device acks a request and its completion, and API Gateway swaps the two acks. Even if a function
// dies after any step, the exchange must finish ("settled") and the client must get both receipts.
func TestAckOfACompletionOvertakesThatOfItsRequest(t *testing.T) {
	for step, crashed := 1, true; crashed; step++ {
		p := newPhone(t, true)
		x := p.aborted()
		p.connect() // the drain posts both messages
		p.read()
		p.crashAt = p.ops + step
		p.afterEffect = true
		p.says(peer.Ack, peer.Completion, x.client, x.id)
		p.acks(x.id)
		crashed = p.ops >= p.crashAt
		p.crashAt = 0
		p.wants("after both acks")
		p.says(peer.Resume, "", x.client, x.id)
		if got := p.conns[p.conn].inbox; len(got) != 1 || !strings.Contains(got[0], `"exchange":"settled"`) {
			t.Errorf("step %d: a resume is answered with %s, want the state settled", step, got)
		}
		for _, k := range []kind{request, completion} {
			receipt := receiptFrame(scope{Client: x.client, Request: x.id, Kind: k})
			if !slices.Contains(p.conns[p.client].inbox, string(receipt.Data)) {
				t.Errorf("step %d: the client gets no receipt for its %s", step, k)
			}
		}
	}
}

func TestAckOfACompletionThatWasNotPostedIsIgnored(t *testing.T) {
	p := newPhone(t, true)
	x := p.aborted()
	p.read()
	p.says(peer.Ack, peer.Completion, x.client, x.id)
	p.acks(x.id)
	p.wants("after the ack of the request", x.id)
}
