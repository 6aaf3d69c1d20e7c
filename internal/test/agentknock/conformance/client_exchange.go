package conformance

import (
	"testing"

	peer "blindpost/shared/client/agentknock"
)

// clientExchanges covers the specification's section "Observable exchange behavior". An exchange is a
// client's request, the device's response and the client's completion. The relay sends an ack when it
// has stored a message, and a receipt when the recipient has acknowledged it. A state frame lists the
// states of the exchange and of its three messages, in that order.
var clientExchanges = []scenario{
	{Name: "ClientExchange_FirstRequestOpensIt", Run: exchangeFirst},
	{Name: "ClientExchange_DuplicateRequest", Run: exchangeDuplicate},
	{Name: "ClientExchange_FirstPayloadWins", Run: exchangeFirstPayload},
	{Name: "ClientExchange_ResponseImpliesDelivery", Run: exchangeImplied},
	{Name: "ClientExchange_DuplicateResponse", Run: exchangeDuplicateResponse},
	{Name: "ClientExchange_CompletionDiscardsUndeliveredResponse", Run: exchangeDiscards},
	{Name: "ClientExchange_ResponseAfterCompletion", Run: exchangeLateResponse},
	{Name: "ClientExchange_CompletionOfUnknownExchange", Run: exchangeUnknown},
	{Name: "ClientExchange_ReorderedRequestIsNoNewOperation", Run: exchangeReordered},
	{Name: "ClientExchange_StopsAfterAckOfCompletion", Run: exchangeStops},
	{Name: "ClientExchange_RequestBeforeCompletion", Run: exchangeOrder},
	{Name: "ClientExchange_RepeatedAcksAreHarmless", Run: exchangeAcks},
	{Name: "ClientExchange_ManyAtOnce", Run: exchangeMany},
}

func exchangeFirst(t *testing.T, r *relay) {
	_, _, clientConn, x := r.waitingRequest(t)
	clientConn.send(x.resume())
	clientConn.want(x.state("open", "accepted", "absent", "absent"))
}

// A duplicate is acknowledged, and if the device has it already, there is a receipt
// or the state says so.
func exchangeDuplicate(t *testing.T, r *relay) {
	_, deviceConn, client, clientConn := r.connectedPair(t)
	x := client.newExchange()
	x.publish(clientConn)
	clientConn.forgetSeen()
	x.publish(clientConn)
	x.deliver(deviceConn, clientConn)
	clientConn.forgetSeen()
	clientConn.mayGet(x.receipt(peer.Request))
	x.publish(clientConn)
	clientConn.send(x.resume())
	clientConn.want(x.state("open", "delivered", "absent", "absent"))
	deviceConn.wantNoMoreFrames()
	// The same holds on another connection.
	e := client.dial()
	e.mayGet(x.receipt(peer.Request))
	x.publish(e)
	e.wantNoMoreFrames()
	x.answer(deviceConn)
	e.want(x.delivery(peer.Response))
}

// The relay keeps the first payload of a message, and does not compare later ones with it.
func exchangeFirstPayload(t *testing.T, r *relay) {
	h := r.newDeviceGroup(t)
	deviceConn := h.open()
	client := h.pair(deviceConn)
	deviceConn.close()
	clientConn := client.dial()
	x := client.newExchange()
	other := client.exchangeWithID(x.id)
	x.publish(clientConn)
	clientConn.forgetSeen()
	clientConn.send(other.message(peer.Request))
	clientConn.want(x.ack(peer.Request))
	deviceConn = h.open(x.delivery(peer.Request))
	deviceConn.send(x.ack(peer.Request))
	clientConn.want(x.receipt(peer.Request))
	clientConn.drop()

	x.answer(deviceConn)
	deviceConn.forgetSeen()
	deviceConn.send(other.message(peer.Response))
	deviceConn.want(x.ack(peer.Response))
	clientConn = client.dial()
	clientConn.send(x.resume())
	clientConn.want(x.state("open", "delivered", "accepted", "absent"))
	x.receive(clientConn, deviceConn)
	deviceConn.close()

	x.complete(clientConn)
	clientConn.forgetSeen()
	clientConn.send(other.message(peer.Completion))
	clientConn.want(x.ack(peer.Completion))
	h.open(x.delivery(peer.Completion))
}

// A response implies that the request was delivered, even if the device sent no ack.
func exchangeImplied(t *testing.T, r *relay) {
	h, deviceConn, client, clientConn := r.connectedPair(t)
	x := client.newExchange()
	x.publish(clientConn)
	deviceConn.want(x.delivery(peer.Request))
	x.answer(deviceConn)
	clientConn.mayGet(x.receipt(peer.Request))
	clientConn.want(x.delivery(peer.Response))
	clientConn.send(x.resume())
	clientConn.want(x.state("open", "delivered", "accepted", "absent"))
	clientConn.forgetSeen()
	clientConn.want(x.delivery(peer.Response)) // the resume brings it again
	clientConn.send(x.ack(peer.Response))
	deviceConn.want(x.receipt(peer.Response))
	h.open() // nothing waits for the device
}

// A repeated response is acknowledged again, and does not change the exchange.
func exchangeDuplicateResponse(t *testing.T, r *relay) {
	_, deviceConn, client, clientConn := r.connectedPair(t)
	x := client.newExchange()
	x.publish(clientConn)
	x.deliver(deviceConn, clientConn)
	x.answer(deviceConn)
	clientConn.want(x.delivery(peer.Response))
	deviceConn.forgetSeen()
	x.answer(deviceConn)
	clientConn.send(x.ack(peer.Response), x.ack(peer.Response))
	deviceConn.want(x.receipt(peer.Response))
	deviceConn.forgetSeen()
	deviceConn.mayGet(x.receipt(peer.Response))
	x.answer(deviceConn)
	deviceConn.wantNoMoreFrames()
	clientConn.send(x.ack(peer.Response))
	clientConn.send(x.resume())
	clientConn.want(x.state("open", "delivered", "delivered", "absent"))
	clientConn.wantNoMoreFrames()
}

// A completion discards a response that the client has not received yet.
func exchangeDiscards(t *testing.T, r *relay) {
	h, deviceConn, client, clientConn := r.connectedPair(t)
	x := client.newExchange()
	x.publish(clientConn)
	x.deliver(deviceConn, clientConn)
	clientConn.drop()
	x.answer(deviceConn)
	clientConn = client.dial()
	x.complete(clientConn)
	clientConn.send(x.resume())
	if f := clientConn.next("state"); keyOf(f) != keyOf(x.state("closing", "delivered", "discarded", "accepted")) &&
		keyOf(f) != keyOf(x.state("settled", "delivered", "discarded", "delivered")) {
		t.Errorf("the state is %s, want closing or settled, with the response discarded", f)
	}
	// The device may be told that its response was discarded.
	deviceConn.mayGet(x.inactive(peer.Response))
	x.finish(deviceConn, clientConn)
	clientConn.wantNoMoreFrames()
	clientConn.send(x.resume())
	clientConn.want(x.state("settled", "delivered", "discarded", "delivered"))
	h.open()
}

// A response that comes too late is discarded: the device is told so and stops.
func exchangeLateResponse(t *testing.T, r *relay) {
	_, deviceConn, client, clientConn := r.connectedPair(t)
	for _, taken := range []bool{false, true} {
		x := client.newExchange()
		x.publish(clientConn)
		x.deliver(deviceConn, clientConn)
		x.complete(clientConn)
		deviceConn.want(x.delivery(peer.Completion))
		if taken {
			deviceConn.send(x.ack(peer.Completion))
			clientConn.want(x.receipt(peer.Completion))
		}
		deviceConn.send(x.message(peer.Response))
		f := deviceConn.next("inactive, or an ack of what is discarded")
		if (f.Type != peer.Inactive && keyOf(f) != keyOf(x.ack(peer.Response))) || f.RequestID != x.id {
			t.Errorf("the late response is answered with %s, want inactive or an ack", f)
		}
		clientConn.wantNoMoreFrames()
		clientConn.send(x.resume())
		if f := clientConn.next("state"); f.Type != peer.State || f.Response == "accepted" || f.Response == "delivered" || f.Exchange == "open" {
			t.Errorf("the state is %s, want a completed exchange without a response", f)
		}
	}
}

// The completion of an unknown exchange is acknowledged and discarded.
func exchangeUnknown(t *testing.T, r *relay) {
	h, deviceConn, client, clientConn := r.connectedPair(t)
	for range 3 {
		x := client.newExchange()
		x.complete(clientConn)
		clientConn.forgetSeen()
		x.complete(clientConn)
	}
	clientConn.wantNoMoreFrames()
	deviceConn.wantNoMoreFrames()
	h.open()
}

// The request that was overtaken by its completion creates nothing.
func exchangeReordered(t *testing.T, r *relay) {
	h, deviceConn, client, clientConn := r.connectedPair(t)
	x := client.newExchange()
	x.complete(clientConn)
	clientConn.send(x.message(peer.Request))
	f := clientConn.next("inactive")
	if f.RequestID != x.id || (f.Type != peer.Inactive && f.Type != peer.Error) || f.Retryable {
		t.Errorf("the overtaken request is answered with %s, want inactive or a final error", f)
	}
	clientConn.wantNoMoreFrames()
	deviceConn.wantNoMoreFrames()
	clientConn.close()
	// The request creates nothing when it is repeated on another connection either.
	clientConn = client.dial()
	clientConn.send(x.message(peer.Request))
	if f := clientConn.next("inactive"); f.Type == peer.Ack {
		t.Errorf("the overtaken request is answered with %s, want no ack", f)
	}
	// A repeated request of a finished exchange is a duplicate, or inactive.
	y := client.newExchange()
	y.runAllSteps(clientConn, deviceConn)
	clientConn.forgetSeen()
	clientConn.send(y.message(peer.Request))
	if f := clientConn.next("ack or inactive"); f.RequestID != y.id || (f.Type != peer.Ack && f.Type != peer.Inactive) {
		t.Errorf("the repeated request is answered with %s, want an ack or inactive", f)
	}
	clientConn.mayGet(y.receipt(peer.Request))
	clientConn.wantNoMoreFrames()
	deviceConn.wantNoMoreFrames()
	h.open()
}

// A client may disconnect once its completion is acknowledged. The device still gets both messages.
func exchangeStops(t *testing.T, r *relay) {
	h, client, clientConn, x := r.waitingRequest(t)
	x.complete(clientConn)
	clientConn.drop()
	deviceConn := h.open(x.delivery(peer.Request), x.delivery(peer.Completion))
	deviceConn.send(x.ack(peer.Request), x.ack(peer.Completion))
	deviceConn.wantNoMoreFrames()
	clientConn = client.dial()
	clientConn.send(x.resume())
	clientConn.want(x.state("settled", "delivered", "absent", "delivered"))
}

// Waiting messages are delivered oldest exchange first, and a request before its completion.
func exchangeOrder(t *testing.T, r *relay) {
	h := r.newDeviceGroup(t)
	deviceConn := h.open()
	client := h.pair(deviceConn)
	deviceConn.close()
	clientConn := client.dial()
	var waiting []peer.Frame
	for i := range 10 {
		x := client.newExchange()
		x.publish(clientConn)
		waiting = append(waiting, x.delivery(peer.Request))
		if i%2 == 0 {
			x.complete(clientConn)
			waiting = append(waiting, x.delivery(peer.Completion))
		}
	}
	for range 3 { // until they are acknowledged
		deviceConn = h.open(waiting...)
		deviceConn.drop()
	}
	deviceConn = h.open(waiting...)
	deviceConn.send(peer.Frame{Type: peer.Ack, ClientID: client.ID, RequestID: waiting[0].RequestID, Kind: peer.Request})
	deviceConn.wantNoMoreFrames()
	deviceConn.close()
	h.open(waiting[1:]...) // its completion still waits
}

// Acknowledgements are not acknowledged, and revive nothing.
func exchangeAcks(t *testing.T, r *relay) {
	h, deviceConn, client, clientConn := r.connectedPair(t)
	x := client.newExchange()
	x.runAllSteps(clientConn, deviceConn)
	for range 3 {
		clientConn.send(x.ack(peer.Response))
		deviceConn.send(x.ack(peer.Request), x.ack(peer.Completion))
	}
	// A completion whose ack was lost is acknowledged again, and not delivered again.
	clientConn.forgetSeen()
	clientConn.mayGet(x.receipt(peer.Completion))
	x.complete(clientConn)
	clientConn.wantNoMoreFrames()
	deviceConn.wantNoMoreFrames()
	clientConn.send(x.resume())
	clientConn.want(x.state("settled", "delivered", "delivered", "delivered"))
	never := client.newExchange()
	clientConn.send(never.ack(peer.Response))
	clientConn.wantNoMoreFrames()
	clientConn.send(never.resume())
	clientConn.want(never.inactive(""))
	h.open()
}

// Twenty exchanges can be open on one connection, and be answered in any order.
func exchangeMany(t *testing.T, r *relay) {
	_, deviceConn, client, clientConn := r.connectedPair(t)
	var all []*testExchange
	for range 20 {
		x := client.newExchange()
		x.publish(clientConn)
		all = append(all, x)
	}
	for _, x := range all {
		x.deliver(deviceConn, clientConn)
	}
	for i := range all { // in another order
		all[len(all)-1-i].answer(deviceConn)
	}
	for i := range all {
		all[len(all)-1-i].receive(clientConn, deviceConn)
	}
	for _, x := range all {
		x.complete(clientConn)
		x.finish(deviceConn, clientConn)
	}
}
