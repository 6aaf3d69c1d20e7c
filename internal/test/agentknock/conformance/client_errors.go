package conformance

import (
	"strings"
	"testing"

	peer "blindpost/shared/client/agentknock"
)

// clientErrors covers the rows of "Error frame". INTERNAL_ERROR cannot be provoked from outside,
// and limits.go has RATE_LIMITED and CAPACITY_EXCEEDED. clientClosures covers the rows of
// "WebSocket closure", except for 1011, which cannot be provoked, and 4004, which needs an operator
// to suspend the service.
var (
	clientErrors = []scenario{
		{Name: "ClientError_INVALID_FRAME", Run: errorInvalidFrame},
		{Name: "ClientError_INVALID_REQUEST_ID", Run: identifierTime},
		{Name: "ClientError_REQUEST_ID_CONFLICT", Run: errorConflict},
		{Name: "ClientError_CLIENT_INACTIVE", Run: errorInactive},
		{Name: "ClientError_RATE_LIMITED", Run: limitRate, Own: &fewNew},
		{Name: "ClientError_CAPACITY_EXCEEDED", Run: limitCapacity, Own: &fewOpen},
	}
	clientClosures = []scenario{
		{Name: "ClientClosure_1008_Binary", Run: closureBinary, Needs: binary},
		{Name: "ClientClosure_1008_Invalid", Run: closureInvalid},
		{Name: "ClientClosure_1009_TooLarge", Run: closureTooLarge, Needs: carries(peer.MaxFrame + 1)},
		{Name: "ClientClosure_1013_RateLimit", Run: limitFrames, Own: &fewFrames},
		{Name: "ClientClosure_4002_Suspended", Run: closureSuspended},
		{Name: "ClientClosure_4003_Revoked", Run: closureRevoked},
		{Name: "ClientClosure_GoodbyeIsAnswered", Run: closureGoodbye},
	}
)

// If the relay sends an error before it closes the connection, the code is INVALID_FRAME.
func errorInvalidFrame(t *testing.T, r *relay) {
	_, _, client, _ := r.connectedPair(t)
	for _, text := range []string{"{}", `{"type":"nonsense"}`, `{"type":"resume"}`, "nonsense"} {
		e := client.dial()
		e.sendText(text)
		f, err := e.frame()
		switch {
		case err != nil:
			e.wantCode(err, 1008)
		case f.Type != peer.Error || f.Code != "INVALID_FRAME" || f.Retryable:
			t.Errorf("%s is answered with %s, want a final INVALID_FRAME", text, f)
		}
	}
}

// Request ids are unique. If two clients use the same one, the specification allows either a
// conflict or two independent exchanges.
func errorConflict(t *testing.T, r *relay) {
	h, deviceConn, client, clientConn := r.connectedPair(t)
	other := h.pair(deviceConn)
	otherConn := other.dial()
	x := client.newExchange()
	x.publish(clientConn)
	x.deliver(deviceConn, clientConn)
	y := other.exchangeWithID(x.id)
	otherConn.send(y.message(peer.Request))
	switch f := otherConn.next("ack or REQUEST_ID_CONFLICT"); {
	case keyOf(f) == keyOf(y.ack(peer.Request)):
		y.deliver(deviceConn, otherConn)
		y.answer(deviceConn)
		y.receive(otherConn, deviceConn)
	case f.Type != peer.Error || f.Code != "REQUEST_ID_CONFLICT" || f.Retryable || f.RequestID != y.id || f.ClientID != other.ID:
		t.Errorf("the id of another exchange is answered with %s, want an ack or REQUEST_ID_CONFLICT", f)
	}
	x.answer(deviceConn)
	x.receive(clientConn, deviceConn)
	otherConn.wantNoMoreFrames()
	// The other client's completion does not end the first exchange either.
	otherConn = other.dial()
	otherConn.send(y.message(peer.Completion))
	_, _ = otherConn.frame()
	clientConn.wantState(x, "open", "delivered", "delivered", "absent")
}

// A client that is no longer active gets CLIENT_INACTIVE, or is just disconnected.
func errorInactive(t *testing.T, r *relay) {
	_, deviceConn, client, clientConn := r.connectedPair(t)
	deviceConn.send(peer.Frame{Type: peer.SetClientState, ClientID: client.ID, State: "suspended"})
	x := client.newExchange()
	_ = clientConn.conn.Send(stepContext(t), x.message(peer.Request))
	for {
		f, err := clientConn.frame()
		if err != nil {
			clientConn.wantCode(err, 4002)
			break
		}
		switch {
		case keyOf(f) == keyOf(x.ack(peer.Request)): // the request arrived before the suspension
		case f.Type == peer.Error && f.Code == "CLIENT_INACTIVE" && !f.Retryable:
		default:
			t.Errorf("a suspended client gets %s, want an ack or CLIENT_INACTIVE", f)
		}
	}
}

// A binary message closes the connection with 1008, and its content has no effect.
func closureBinary(t *testing.T, r *relay) {
	h, deviceConn, client, clientConn := r.connectedPair(t)
	x := client.newExchange()
	for _, data := range [][]byte{x.message(peer.Request).Encode(), {}, {0}, {0xff, 0xfe}} {
		e := client.dial()
		must(t, e.conn.SendBinary(stepContext(t), data))
		e.wantEnd(1008)
	}
	clientConn.send(x.resume())
	clientConn.want(x.inactive(""))
	must(t, deviceConn.conn.SendBinary(stepContext(t), []byte("{}")))
	deviceConn.wantEnd(1008)
	h.open()
}

func closureInvalid(t *testing.T, r *relay) {
	h, _, client, _ := r.connectedPair(t)
	for _, text := range []string{`{"type":"nonsense"}`, "[]", "x", string(client.newExchange().message(peer.Response).Encode())} {
		e := client.dial()
		e.sendText(text)
		e.wantEnd(1008)
	}
	deviceConn := h.open()
	deviceConn.sendText(`{"type":"nonsense"}`)
	deviceConn.wantEnd(1008)
}

// A frame of one byte more than 256 KiB closes the connection.
func closureTooLarge(t *testing.T, r *relay) {
	h, deviceConn, client, clientConn := r.connectedPair(t)
	x := client.newExchange()
	pad := func(f peer.Frame, size int) string {
		text := string(f.Encode())
		return text + strings.Repeat(" ", size-len(text))
	}
	e := client.dial()
	e.sendText(pad(x.message(peer.Request), peer.MaxFrame+1))
	e.wantEnd(1009)
	clientConn.send(x.resume())
	clientConn.want(x.inactive(""))
	clientConn.sendText(pad(x.message(peer.Request), peer.MaxFrame))
	clientConn.want(x.ack(peer.Request))
	x.deliver(deviceConn, clientConn)
	deviceConn.sendText(pad(x.message(peer.Response), peer.MaxFrame+1))
	deviceConn.wantEnd(1009)
	h.open()
	clientConn.wantState(x, "open", "delivered", "absent", "absent")
}

// Suspending closes the client's sockets, all of them, and it cannot come back.
func closureSuspended(t *testing.T, r *relay) {
	h, deviceConn, client, clientConn := r.connectedPair(t)
	other := h.pair(deviceConn)
	otherConn := other.dial()
	c2 := client.dial()
	client.setState(deviceConn, "suspended")
	clientConn.wantClosed(4002)
	c2.wantClosed(4002)
	r.wantDialRefused(t, "a suspended client", peer.ClientRole, client.Path(), client.Token, 403)
	otherConn.wantNoMoreFrames()
	client.setState(deviceConn, "active")
	client.newExchange().runAllSteps(client.dial(), deviceConn)
}

func closureRevoked(t *testing.T, r *relay) {
	h, deviceConn, client, clientConn := r.connectedPair(t)
	other := h.pair(deviceConn)
	otherConn := other.dial()
	c2 := client.dial()
	client.setState(deviceConn, "revoked")
	clientConn.wantClosed(4003)
	c2.wantClosed(4003)
	r.wantDialRefused(t, "a revoked client", peer.ClientRole, client.Path(), client.Token, 401, 403, 404)
	r.wantDialRefused(t, "a revoked client that pairs", peer.ClientRole, client.PairingPath(), client.Token, 401, 403, 404, 409)
	otherConn.wantNoMoreFrames()
	deviceConn.wantNoMoreFrames()
}

// The relay answers WebSocket pings, and a client can reconnect after a normal close.
func closureGoodbye(t *testing.T, r *relay) {
	_, deviceConn, client, clientConn := r.connectedPair(t)
	must(t, clientConn.conn.Ping(stepContext(t))) // clients in the field give up without a pong
	must(t, deviceConn.conn.Ping(stepContext(t)))
	clientConn.close()
	clientConn = client.dial()
	client.newExchange().runAllSteps(clientConn, deviceConn)
}
