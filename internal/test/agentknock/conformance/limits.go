package conformance

import (
	"testing"
	"time"

	peer "blindpost/shared/client/agentknock"
)

// Relays with small limits.
var (
	fewNew    = Settings{ConnectionsPerIP: highLimit, Connections: highLimit, FramesPerMinute: highLimit, NewExchanges: 5, OpenExchanges: highLimit}
	fewOpen   = Settings{ConnectionsPerIP: highLimit, Connections: highLimit, FramesPerMinute: highLimit, NewExchanges: highLimit, OpenExchanges: 5}
	fewFrames = Settings{ConnectionsPerIP: highLimit, Connections: highLimit, FramesPerMinute: 40, NewExchanges: highLimit, OpenExchanges: highLimit}
)

// limits lists the scenarios about limits that match no table row of the specification.
var limits = []scenario{
	{Name: "Limit_RateIsTheClientsOwn", Run: limitOwn, Own: &fewNew},
	{Name: "Limit_CapacityIsTheClientsOwn", Run: limitOwn, Own: &fewOpen},
}

// untilRefused publishes requests until one is refused, and returns the accepted exchanges, the
// refused one and the refusal.
func (client *testClient) untilRefused(clientConn *peerConn) (accepted []*testExchange, refused *testExchange, refusal peer.Frame) {
	clientConn.t.Helper()
	for range 30 {
		x := client.newExchange()
		clientConn.send(x.message(peer.Request))
		f := clientConn.next("ack or refusal")
		if keyOf(f) != keyOf(x.ack(peer.Request)) {
			return accepted, x, f
		}
		accepted = append(accepted, x)
	}
	clientConn.t.Fatal("30 requests were accepted, want a refusal")
	return nil, nil, peer.Frame{}
}

func (e *peerConn) wantLimit(x *testExchange, f peer.Frame, code string) {
	e.t.Helper()
	if f.Type != peer.Error || f.Code != code || !f.Retryable || f.RetryAfter <= 0 || f.RequestID != x.id || f.ClientID != x.client.ID {
		e.t.Fatalf("%s wants %s, and when to come back, gets %s", e.name, code, f)
	}
}

// The rate limit applies to a client's new exchanges, but not to open ones or to duplicates.
func limitRate(t *testing.T, r *relay) {
	_, deviceConn, client, clientConn := r.connectedPair(t)
	accepted, refused, refusal := client.untilRefused(clientConn)
	clientConn.wantLimit(refused, refusal, "RATE_LIMITED")
	if refusal.RetryAfter > 2*time.Minute {
		t.Errorf("the retry delay is %v, want at most 2 minutes", refusal.RetryAfter)
	}
	if n := len(accepted); n < 3 || n > 2*fewNew.NewExchanges { // the requests may span two one-minute windows
		t.Errorf("%d requests were accepted, want 3 to %d", n, 2*fewNew.NewExchanges)
	}
	clientConn.drop() // as a refused client should
	clientConn = client.dial()
	for _, x := range accepted {
		clientConn.mayGet(x.receipt(peer.Request))
		x.publish(clientConn) // a duplicate is nothing new
		deviceConn.want(x.delivery(peer.Request))
	}
	for _, x := range accepted {
		deviceConn.send(x.ack(peer.Request))
	}
	deviceConn.wantNoMoreFrames()
	for _, x := range accepted {
		x.answer(deviceConn)
		x.receive(clientConn, deviceConn)
		x.complete(clientConn)
		deviceConn.want(x.delivery(peer.Completion))
		deviceConn.send(x.ack(peer.Completion))
		clientConn.want(x.receipt(peer.Completion))
	}
	clientConn.send(refused.resume())
	clientConn.want(refused.inactive(""))
}

// A client that reaches its limit does not affect another client.
func limitOwn(t *testing.T, r *relay) {
	h := r.newDeviceGroup(t)
	deviceConn := h.open()
	client, other := h.pair(deviceConn), h.pair(deviceConn)
	clientConn := client.dial()
	accepted, _, _ := client.untilRefused(clientConn)
	for _, x := range accepted {
		deviceConn.want(x.delivery(peer.Request))
	}
	other.newExchange().runAllSteps(other.dial(), deviceConn)
}

// The number of open exchanges is limited, and one that ends frees its slot.
func limitCapacity(t *testing.T, r *relay) {
	_, deviceConn, client, clientConn := r.connectedPair(t)
	accepted, refused, refusal := client.untilRefused(clientConn)
	clientConn.wantLimit(refused, refusal, "CAPACITY_EXCEEDED")
	if n := len(accepted); n < 3 || n > 6 {
		t.Errorf("%d requests were accepted, want 3 to 6", n)
	}
	for _, x := range accepted {
		deviceConn.want(x.delivery(peer.Request))
	}
	clientConn.drop()
	clientConn = client.dial()
	for _, x := range accepted {
		clientConn.mayGet(x.receipt(peer.Request))
		x.publish(clientConn)
		deviceConn.send(x.ack(peer.Request))
	}
	deviceConn.wantNoMoreFrames()
	first := accepted[0]
	first.complete(clientConn)
	deviceConn.want(first.delivery(peer.Completion))
	deviceConn.send(first.ack(peer.Completion))
	clientConn.want(first.receipt(peer.Completion))
	// The refused request may be retried with the same id.
	refused.publish(clientConn)
	refused.deliver(deviceConn, clientConn)
	again := client.newExchange()
	clientConn.send(again.message(peer.Request))
	clientConn.wantLimit(again, clientConn.next("CAPACITY_EXCEEDED"), "CAPACITY_EXCEEDED")
}

// A flood of frames ends with 1013, or is answered with RATE_LIMITED.
func limitFrames(t *testing.T, r *relay) {
	_, deviceConn, client, clientConn := r.connectedPair(t)
	for range 300 {
		if clientConn.conn.Send(stepContext(t), client.newExchange().resume()) != nil {
			break
		}
	}
	for {
		f, err := clientConn.frame()
		if err != nil {
			clientConn.wantCode(err, 1013)
			break
		}
		if f.Type == peer.Inactive {
			continue
		}
		if f.Type != peer.Error || f.Code != "RATE_LIMITED" || !f.Retryable || f.RetryAfter <= 0 {
			t.Errorf("a flood is answered with %s, want RATE_LIMITED with a retry delay", f)
		}
		break
	}
	client.newExchange().runAllSteps(client.dial(), deviceConn)
}
