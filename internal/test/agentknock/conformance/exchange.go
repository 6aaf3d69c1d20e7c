package conformance

import (
	"encoding/json"
	"fmt"

	peer "blindpost/shared/client/agentknock"
)

// testExchange builds the frames of one exchange, and performs its steps. An exchange is a client's
// request, the device's response and the client's completion. The sender of each gets an ack when the
// relay has stored it, and a receipt when the recipient has acknowledged it.
type testExchange struct {
	client   *testClient
	id       string
	address  string // of an initial pairing
	payloads map[string]json.RawMessage
}

// newExchange returns an exchange with a fresh id. It sends nothing.
func (client *testClient) newExchange() *testExchange { return client.exchangeWithID(newID()) }

func (client *testClient) exchangeWithID(id string) *testExchange {
	x := &testExchange{client: client, id: id, payloads: make(map[string]json.RawMessage)}
	for _, kind := range []string{peer.Request, peer.Response, peer.Completion} {
		x.payloads[kind] = client.group.r.payload(kind)
	}
	return x
}

// pairing is the exchange of the client's initial pairing.
func (client *testClient) pairing() *testExchange {
	x := client.exchangeWithID(client.ID)
	x.address = client.AddressID
	return x
}

// payload makes a payload that must not be found in a log.
func (r *relay) payload(label string) json.RawMessage {
	secret := peer.TokenOf(18)
	r.secrets.Add("a payload", []byte(secret))
	return raw(fmt.Sprintf(`{"envelope": "%s", "of": %q}`, secret, label))
}

func (x *testExchange) frame(kind string) peer.Frame {
	return peer.Frame{Type: peer.Message, ClientID: x.client.ID, RequestID: x.id, Kind: kind}
}

// message is the message as it is published.
func (x *testExchange) message(kind string) peer.Frame {
	f := x.frame(kind)
	f.Payload = x.payloads[kind]
	return f
}

// delivery is the message as the other side gets it.
func (x *testExchange) delivery(kind string) peer.Frame {
	f := x.message(kind)
	if kind != peer.Response {
		f.AddressID = x.address
	}
	return f
}

func (x *testExchange) ack(kind string) peer.Frame {
	f := x.frame(kind)
	f.Type = peer.Ack
	return f
}

func (x *testExchange) receipt(kind string) peer.Frame {
	f := x.frame(kind)
	f.Type = peer.Receipt
	return f
}

func (x *testExchange) resume() peer.Frame {
	return peer.Frame{Type: peer.Resume, ClientID: x.client.ID, RequestID: x.id}
}

// inactive is the end of the exchange, or of one message of it.
func (x *testExchange) inactive(kind string) peer.Frame {
	f := x.frame(kind)
	f.Type = peer.Inactive
	return f
}

// state is the relay's answer to a resume, with the states of the exchange and its three messages.
func (x *testExchange) state(exchange, request, response, completion string) peer.Frame {
	f := x.frame("")
	f.Type = peer.State
	f.Snapshot = peer.Snapshot{Exchange: exchange, Request: request, Response: response, Completion: completion}
	return f
}

// refusal is an error about the exchange.
func (x *testExchange) refusal(code string, retryable bool) peer.Frame {
	f := x.frame("")
	f.Type = peer.Error
	f.Code = code
	f.Retryable = retryable
	return f
}

// The steps of an exchange, in their order.

// publish sends the request to the relay.
func (x *testExchange) publish(clientConn *peerConn) {
	clientConn.t.Helper()
	clientConn.send(x.message(peer.Request))
	clientConn.want(x.ack(peer.Request))
}

// deliver brings the request to the device.
func (x *testExchange) deliver(deviceConn, clientConn *peerConn) {
	clientConn.t.Helper()
	deviceConn.want(x.delivery(peer.Request))
	deviceConn.send(x.ack(peer.Request))
	clientConn.want(x.receipt(peer.Request))
}

// answer sends the response to the relay.
func (x *testExchange) answer(deviceConn *peerConn) {
	deviceConn.t.Helper()
	deviceConn.send(x.message(peer.Response))
	deviceConn.want(x.ack(peer.Response))
}

// receive brings the response to the client.
func (x *testExchange) receive(clientConn, deviceConn *peerConn) {
	clientConn.t.Helper()
	clientConn.want(x.delivery(peer.Response))
	clientConn.send(x.ack(peer.Response))
	deviceConn.want(x.receipt(peer.Response))
}

// complete sends the completion to the relay.
func (x *testExchange) complete(clientConn *peerConn) {
	clientConn.t.Helper()
	clientConn.send(x.message(peer.Completion))
	clientConn.want(x.ack(peer.Completion))
}

// finish brings the completion to the device.
func (x *testExchange) finish(deviceConn, clientConn *peerConn) {
	clientConn.t.Helper()
	deviceConn.want(x.delivery(peer.Completion))
	deviceConn.send(x.ack(peer.Completion))
	clientConn.want(x.receipt(peer.Completion))
}

// runAllSteps takes the exchange from its request to the receipt of its completion.
func (x *testExchange) runAllSteps(clientConn, deviceConn *peerConn) {
	clientConn.t.Helper()
	x.publish(clientConn)
	x.deliver(deviceConn, clientConn)
	x.answer(deviceConn)
	x.receive(clientConn, deviceConn)
	x.complete(clientConn)
	x.finish(deviceConn, clientConn)
}
