package conformance

import (
	"testing"

	peer "blindpost/shared/client/agentknock"
)

// clientStates are the rows of "State frame": each value of an exchange, each value of a message,
// and each combination that can be brought about from outside. States that result from deadlines
// are tested elsewhere, on a fake clock.
var clientStates = []scenario{
	{Name: "ClientState_Open", Run: stateOpen},
	{Name: "ClientState_Closing", Run: stateClosing},
	{Name: "ClientState_Settled", Run: stateSettled},
	{Name: "ClientState_Expired", Run: stateExpired},
	{Name: "ClientState_ResponseFollows", Run: stateResponse},
	{Name: "ClientState_Inactive", Run: stateInactive},
}

// wantState resumes x, and checks the reported states of the exchange and of its three messages. A
// message is accepted once the relay has stored it, and delivered once its recipient has acknowledged
// it.
func (e *peerConn) wantState(x *testExchange, exchange, request, response, completion string) {
	e.t.Helper()
	e.send(x.resume())
	e.want(x.state(exchange, request, response, completion))
}

// An exchange is open until the client sends its completion.
func stateOpen(t *testing.T, r *relay) {
	h, client, clientConn, x := r.waitingRequest(t)
	clientConn.wantState(x, "open", "accepted", "absent", "absent")
	deviceConn := h.open(x.delivery(peer.Request))
	deviceConn.wantState(x, "open", "accepted", "absent", "absent")
	deviceConn.send(x.ack(peer.Request))
	clientConn.want(x.receipt(peer.Request))
	clientConn.wantState(x, "open", "delivered", "absent", "absent")
	deviceConn.wantState(x, "open", "delivered", "absent", "absent")
	clientConn.drop()
	x.answer(deviceConn)
	deviceConn.wantState(x, "open", "delivered", "accepted", "absent")
	clientConn = client.dial()
	clientConn.wantState(x, "open", "delivered", "accepted", "absent")
	x.receive(clientConn, deviceConn)
	clientConn.wantState(x, "open", "delivered", "delivered", "absent")
	deviceConn.wantState(x, "open", "delivered", "delivered", "absent")
}

// An exchange is closing while its completion waits for the device.
func stateClosing(t *testing.T, r *relay) {
	h, deviceConn, client, clientConn := r.connectedPair(t)

	answered := client.newExchange() // request delivered, response delivered
	answered.publish(clientConn)
	answered.deliver(deviceConn, clientConn)
	answered.answer(deviceConn)
	answered.receive(clientConn, deviceConn)
	discarded := client.newExchange() // request delivered, response discarded
	discarded.publish(clientConn)
	discarded.deliver(deviceConn, clientConn)
	aborted := client.newExchange() // request delivered, response absent
	aborted.publish(clientConn)
	aborted.deliver(deviceConn, clientConn)
	clientConn.drop()
	discarded.answer(deviceConn)
	deviceConn.close()
	clientConn = client.dial()
	unseen := client.newExchange() // request accepted, response absent
	unseen.publish(clientConn)
	for _, x := range []*testExchange{answered, discarded, aborted, unseen} {
		x.complete(clientConn)
	}
	clientConn.wantState(answered, "closing", "delivered", "delivered", "accepted")
	clientConn.wantState(discarded, "closing", "delivered", "discarded", "accepted")
	clientConn.wantState(aborted, "closing", "delivered", "absent", "accepted")
	clientConn.wantState(unseen, "closing", "accepted", "absent", "accepted")
	deviceConn = h.open(answered.delivery(peer.Completion), discarded.delivery(peer.Completion), aborted.delivery(peer.Completion),
		unseen.delivery(peer.Request), unseen.delivery(peer.Completion))
	deviceConn.wantState(answered, "closing", "delivered", "delivered", "accepted")
}

// An exchange is settled once the device has acknowledged its completion.
func stateSettled(t *testing.T, r *relay) {
	h, deviceConn, client, clientConn := r.connectedPair(t)
	answered := client.newExchange()
	answered.runAllSteps(clientConn, deviceConn)
	clientConn.wantState(answered, "settled", "delivered", "delivered", "delivered")
	deviceConn.wantState(answered, "settled", "delivered", "delivered", "delivered")
	aborted := client.newExchange()
	aborted.publish(clientConn)
	aborted.deliver(deviceConn, clientConn)
	aborted.complete(clientConn)
	aborted.finish(deviceConn, clientConn)
	clientConn.wantState(aborted, "settled", "delivered", "absent", "delivered")
	discarded := client.newExchange()
	discarded.publish(clientConn)
	discarded.deliver(deviceConn, clientConn)
	clientConn.drop()
	discarded.answer(deviceConn)
	clientConn = client.dial()
	discarded.complete(clientConn)
	deviceConn.mayGet(discarded.inactive(peer.Response))
	discarded.finish(deviceConn, clientConn)
	clientConn.wantState(discarded, "settled", "delivered", "discarded", "delivered")
	// The device receives the request and the completion together, and never responds.
	deviceConn.close()
	clientConn.close()
	clientConn = client.dial()
	silent := client.newExchange()
	silent.publish(clientConn)
	silent.complete(clientConn)
	deviceConn = h.open(silent.delivery(peer.Request), silent.delivery(peer.Completion))
	deviceConn.send(silent.ack(peer.Request), silent.ack(peer.Completion))
	clientConn.want(silent.receipt(peer.Request), silent.receipt(peer.Completion))
	clientConn.wantState(silent, "settled", "delivered", "absent", "delivered")
}

// Revoking a client ends its exchanges, which are then reported as expired or inactive. The comments
// below give the expected final states of request, response and completion.
func stateExpired(t *testing.T, r *relay) {
	h, deviceConn, client, clientConn := r.connectedPair(t)
	delivered := client.newExchange() // delivered, absent
	delivered.publish(clientConn)
	delivered.deliver(deviceConn, clientConn)
	answered := client.newExchange() // delivered, delivered
	answered.publish(clientConn)
	answered.deliver(deviceConn, clientConn)
	answered.answer(deviceConn)
	answered.receive(clientConn, deviceConn)
	waiting := client.newExchange() // delivered, discarded
	waiting.publish(clientConn)
	waiting.deliver(deviceConn, clientConn)
	clientConn.drop()
	waiting.answer(deviceConn)
	deviceConn.close()
	clientConn = client.dial()
	unseen := client.newExchange() // discarded, absent
	unseen.publish(clientConn)
	closing := client.newExchange() // discarded, absent, discarded
	closing.publish(clientConn)
	closing.complete(clientConn)

	deviceConn = h.open(unseen.delivery(peer.Request), closing.delivery(peer.Request), closing.delivery(peer.Completion))
	deviceConn.mayGet(waiting.inactive(peer.Response), waiting.inactive(""), unseen.inactive(""), unseen.inactive(peer.Request),
		closing.inactive(""), closing.inactive(peer.Request), closing.inactive(peer.Completion), delivered.inactive(""), answered.inactive(""))
	client.setState(deviceConn, "revoked")
	clientConn.wantEnd(4003)
	for x, want := range map[*testExchange]peer.Snapshot{
		delivered: {Exchange: "expired", Request: "delivered", Response: "absent", Completion: "absent"},
		answered:  {Exchange: "expired", Request: "delivered", Response: "delivered", Completion: "absent"},
		waiting:   {Exchange: "expired", Request: "delivered", Response: "discarded", Completion: "absent"},
		unseen:    {Exchange: "expired", Request: "discarded", Response: "absent", Completion: "absent"},
		closing:   {Exchange: "expired", Request: "discarded", Response: "absent", Completion: "discarded"},
	} {
		deviceConn.optional = nil
		deviceConn.send(x.resume())
		f := deviceConn.next("state or inactive")
		if keyOf(f) != keyOf(x.inactive("")) && (f.Type != peer.State || f.Snapshot != want) {
			t.Errorf("the state of a revoked client's exchange is %s, want %+v", f, want)
		}
	}
	h.open() // nothing waits for the device
}

// After the snapshot the relay sends the response that waits, each time.
func stateResponse(t *testing.T, r *relay) {
	_, deviceConn, client, clientConn := r.connectedPair(t)
	x := client.newExchange()
	x.publish(clientConn)
	x.deliver(deviceConn, clientConn)
	clientConn.drop()
	x.answer(deviceConn)
	for range 3 {
		clientConn = client.dial()
		clientConn.wantNoMoreFrames() // a connection gets nothing of what it has not resumed
		clientConn.wantState(x, "open", "delivered", "accepted", "absent")
		clientConn.want(x.delivery(peer.Response))
		clientConn.forgetSeen()
		clientConn.wantState(x, "open", "delivered", "accepted", "absent")
		clientConn.want(x.delivery(peer.Response))
		clientConn.drop()
	}
	clientConn = client.dial()
	clientConn.wantState(x, "open", "delivered", "accepted", "absent")
	x.receive(clientConn, deviceConn)
	clientConn.wantState(x, "open", "delivered", "delivered", "absent")
	clientConn.wantNoMoreFrames()
}

func stateInactive(t *testing.T, r *relay) {
	h, deviceConn, client, clientConn := r.connectedPair(t)
	for range 3 {
		x := client.newExchange()
		clientConn.send(x.resume())
		clientConn.want(x.inactive(""))
		deviceConn.send(x.resume())
		deviceConn.want(x.inactive(""))
	}
	// A client cannot resume another client's exchange.
	other := h.pair(deviceConn)
	otherConn := other.dial()
	x := other.newExchange()
	x.publish(otherConn)
	x.deliver(deviceConn, otherConn)
	mine := client.exchangeWithID(x.id)
	clientConn.send(mine.resume())
	f := clientConn.next("inactive")
	if keyOf(f) != keyOf(mine.inactive("")) && (f.Type != peer.Error || f.Retryable) {
		t.Errorf("the resume of another client's exchange is answered with %s, want inactive or a final error", f)
	}
	otherConn.wantState(x, "open", "delivered", "absent", "absent")
}
