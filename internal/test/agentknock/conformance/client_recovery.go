package conformance

import (
	"context"
	"fmt"
	"testing"
	"time"

	peer "blindpost/shared/client/agentknock"
)

// clientRecovery covers the specification's section "Reconnection and recovery". A connection is
// associated with an exchange, and so receives its frames, once it has published or resumed it.
var clientRecovery = []scenario{
	{Name: "ClientRecovery_NoAcknowledgement", Run: recoveryUnacked},
	{Name: "ClientRecovery_AcknowledgementNoReceipt", Run: recoveryAcked},
	{Name: "ClientRecovery_Receipt", Run: recoveryReceipt},
	{Name: "ClientRecovery_Inactive", Run: recoveryInactive},
	{Name: "ClientRecovery_AtEveryStep", Run: recoverySteps},
	{Name: "ClientRecovery_ResentRequestBringsTheResponse", Run: recoveryAnswered},
	{Name: "ClientRecovery_SocketsStayAssociated", Run: recoveryAssociated},
	{Name: "ClientRecovery_PeersAtWork", Run: recoveryPeers},
}

// The client resends what was not acknowledged, whether the relay has it or not.
func recoveryUnacked(t *testing.T, r *relay) {
	_, deviceConn, client, clientConn := r.connectedPair(t)
	x := client.newExchange()
	clientConn.send(x.message(peer.Request))
	clientConn.drop() // before the acknowledgement was read
	clientConn = client.dial()
	clientConn.mayGet(x.receipt(peer.Request))
	x.publish(clientConn)
	deviceConn.want(x.delivery(peer.Request)) // once, or once more
	deviceConn.send(x.ack(peer.Request))
	deviceConn.wantNoMoreFrames()
	x.answer(deviceConn)
	x.receive(clientConn, deviceConn)
	clientConn.send(x.message(peer.Completion))
	clientConn.drop()
	clientConn = client.dial()
	clientConn.mayGet(x.receipt(peer.Completion))
	x.complete(clientConn)
	deviceConn.want(x.delivery(peer.Completion))
	deviceConn.send(x.ack(peer.Completion))
	deviceConn.wantNoMoreFrames()
	clientConn.wantState(x, "settled", "delivered", "delivered", "delivered")
}

// A client resumes an acknowledged request instead of sending it again.
func recoveryAcked(t *testing.T, r *relay) {
	h, client, clientConn, x := r.waitingRequest(t)
	clientConn.drop()
	clientConn = client.dial()
	clientConn.wantState(x, "open", "accepted", "absent", "absent")
	deviceConn := h.open(x.delivery(peer.Request))
	deviceConn.send(x.ack(peer.Request))
	clientConn.want(x.receipt(peer.Request)) // the new socket is associated
	x.answer(deviceConn)
	x.receive(clientConn, deviceConn)
}

func recoveryReceipt(t *testing.T, r *relay) {
	_, deviceConn, client, clientConn := r.connectedPair(t)
	x := client.newExchange()
	x.publish(clientConn)
	x.deliver(deviceConn, clientConn)
	clientConn.drop()
	clientConn = client.dial()
	clientConn.wantState(x, "open", "delivered", "absent", "absent")
	x.answer(deviceConn)
	x.receive(clientConn, deviceConn)
	x.complete(clientConn)
	x.finish(deviceConn, clientConn)
}

// Resuming an unknown exchange is answered with inactive, and creates nothing.
func recoveryInactive(t *testing.T, r *relay) {
	h, deviceConn, client, clientConn := r.connectedPair(t)
	x := client.newExchange()
	clientConn.send(x.resume())
	clientConn.want(x.inactive(""))
	clientConn.wantNoMoreFrames()
	deviceConn.wantNoMoreFrames()
	h.open()
}

// The client loses its connection after every step, the device before every step.
func recoverySteps(t *testing.T, r *relay) {
	h, deviceConn, client, clientConn := r.connectedPair(t)
	again := func(x *testExchange, request, response, completion string) {
		clientConn.drop()
		clientConn = client.dial()
		exchange := map[string]string{"absent": "open", "accepted": "closing", "delivered": "settled"}[completion]
		clientConn.wantState(x, exchange, request, response, completion)
	}
	for range 3 {
		x := client.newExchange()
		x.publish(clientConn)
		deviceConn.want(x.delivery(peer.Request))
		again(x, "accepted", "absent", "absent")
		deviceConn.drop()
		deviceConn = h.open(x.delivery(peer.Request))
		deviceConn.send(x.ack(peer.Request))
		clientConn.want(x.receipt(peer.Request))
		again(x, "delivered", "absent", "absent")
		deviceConn.drop()
		deviceConn = h.open()
		x.answer(deviceConn)
		clientConn.want(x.delivery(peer.Response))
		again(x, "delivered", "accepted", "absent")
		deviceConn.drop()
		deviceConn = h.open()
		x.receive(clientConn, deviceConn)
		again(x, "delivered", "delivered", "absent")
		deviceConn.drop()
		deviceConn = h.open()
		x.complete(clientConn)
		deviceConn.want(x.delivery(peer.Completion))
		again(x, "delivered", "delivered", "accepted")
		deviceConn.drop()
		deviceConn = h.open(x.delivery(peer.Completion))
		deviceConn.send(x.ack(peer.Completion))
		clientConn.want(x.receipt(peer.Completion))
		again(x, "delivered", "delivered", "delivered")
	}
}

// The acknowledgement was lost, and by the time that the client sends its request
// again, it has been answered. The client does not know, and does not resume.
func recoveryAnswered(t *testing.T, r *relay) {
	_, deviceConn, client, clientConn := r.connectedPair(t)
	for range 3 {
		x := client.newExchange()
		clientConn.send(x.message(peer.Request))
		deviceConn.want(x.delivery(peer.Request))
		clientConn.drop()
		deviceConn.send(x.ack(peer.Request))
		x.answer(deviceConn)
		clientConn = client.dial()
		clientConn.mayGet(x.receipt(peer.Request))
		x.publish(clientConn)
		x.receive(clientConn, deviceConn)
		x.complete(clientConn)
		x.finish(deviceConn, clientConn)
	}
}

// A socket that has resumed an exchange stays associated with it, even if frames of an older socket
// still arrive. The frames of two connections may be handled in any order.
func recoveryAssociated(t *testing.T, r *relay) {
	_, deviceConn, client, old := r.connectedPair(t)
	for range 3 {
		x := client.newExchange()
		x.publish(old)
		x.deliver(deviceConn, old)
		clientConn := client.dial()
		clientConn.wantState(x, "open", "delivered", "absent", "absent")
		old.forgetSeen()
		old.mayGet(x.receipt(peer.Request))
		x.publish(old)
		old.wantNoMoreFrames()
		old.drop()
		x.answer(deviceConn)
		x.receive(clientConn, deviceConn)
		x.complete(clientConn)
		x.finish(deviceConn, clientConn)
		old = clientConn
	}
}

// describeState asks the relay for the state of an exchange, for use in a failure message.
func (client *testClient) describeState(ctx context.Context, x *testExchange) string {
	c, err := client.Dial(ctx, peer.Options{})
	if err != nil {
		return err.Error()
	}
	defer c.Drop()
	_ = c.Send(ctx, x.resume())
	f, err := c.Next(ctx)
	if err != nil {
		return err.Error()
	}
	return f.String()
}

// The client library completes every exchange although both sides keep losing their connections.
// session is its reconnecting client, and desk its reconnecting device.
func recoveryPeers(t *testing.T, r *relay) {
	h := r.newDeviceGroup(t)
	deviceConn := h.open()
	client := h.pair(deviceConn)
	deviceConn.close()
	answers := make(map[string]peer.Frame)
	var all []*testExchange
	for range 24 { // the device handles four frames for each, slowly
		x := client.newExchange()
		answers[x.id] = x.message(peer.Response)
		all = append(all, x)
	}
	got := make(chan peer.Incoming, 3*len(all))
	desk := h.device.Start(t.Context(), peer.DeskOptions{OnMessage: func(in peer.Incoming) { got <- in }, Pause: time.Millisecond})
	defer desk.Stop()
	session := client.Start(t.Context(), peer.SessionOptions{Pause: time.Millisecond})
	defer session.Stop()

	// The device does not wait for answers, so flow control can pause for 10 s after every 32 control frames.
	// After reconnects, an exchange can have five of those: a repeated request, and two acks with their receipts.
	pauses := 5 * len(all) / 32
	timeout := stepTimeout + time.Duration(pauses)*10*time.Second
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	faults := make(chan error, 2*len(all)+1)
	go func() {
		for range 2 * len(all) {
			in := <-got
			if in.Kind == peer.Request {
				answer := desk.Respond(in.ClientID, in.RequestID, answers[in.RequestID].Payload)
				go func() { faults <- answer.Received(ctx) }()
			}
		}
		faults <- nil
	}()
	for i, x := range all {
		deal := session.Begin(x.id, x.payloads[peer.Request])
		go func() {
			payload, err := deal.Response(ctx)
			if err != nil {
				err = fmt.Errorf("%w; %s", err, client.describeState(stepContext(t), x))
			}
			if err == nil && string(payload) != string(x.payloads[peer.Response]) {
				t.Errorf("the client got a different response than the device sent")
			}
			if err == nil {
				err = deal.Complete(ctx, x.payloads[peer.Completion])
			}
			faults <- err
		}()
		switch i % 3 {
		case 1:
			must(t, session.Opened(stepContext(t), i/3+1))
			session.Drop()
		case 2:
			must(t, desk.Opened(stepContext(t), i/3+1))
			desk.Drop()
		}
	}
	deadline := time.After(timeout + stepTimeout)
	for range 2*len(all) + 1 {
		select {
		case err := <-faults:
			must(t, err)
		case <-deadline:
			t.Fatal("not every exchange got through")
		}
	}
	if session.Opens() <= len(all)/3 || desk.Opens() <= len(all)/3 {
		t.Errorf("the client connected %d times and the device %d, want more than %d each", session.Opens(), desk.Opens(), len(all)/3)
	}
	t.Logf("%d exchanges over %d and %d connections", len(all), session.Opens(), desk.Opens())
}
