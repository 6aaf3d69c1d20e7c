package conformance

import (
	"fmt"
	"strings"
	"testing"

	peer "blindpost/shared/client/agentknock"
)

// clientKinds are the rows of "Message kinds and client role", clientFrames the
// rules of "Frame encoding" for what a client sends.
var (
	clientKinds = []scenario{
		{Name: "ClientKinds_Request", Run: kindRequest},
		{Name: "ClientKinds_Response", Run: kindResponse},
		{Name: "ClientKinds_Completion", Run: kindCompletion},
		{Name: "ClientKinds_Forbidden", Run: kindForbidden},
	}
	clientFrames = []scenario{
		{Name: "ClientFrames_Malformed", Run: framesMalformed},
		{Name: "ClientFrames_UnknownMembersAreIgnored", Run: framesUnknownMembers},
		{Name: "ClientFrames_MissingPayloadIsNotNull", Run: framesNull},
		{Name: "ClientFrames_LargestFrame", Run: framesLargest, Needs: carries(peer.MaxFrame)},
		{Name: "ClientFrames_Fragmented", Run: framesFragmented},
	}
)

// A client publishes a request, the device accepts it for delivery.
func kindRequest(t *testing.T, r *relay) {
	_, deviceConn, client, clientConn := r.connectedPair(t)
	x := client.newExchange()
	x.publish(clientConn)
	x.deliver(deviceConn, clientConn)
	clientConn.wantNoMoreFrames()
	deviceConn.wantNoMoreFrames()
}

// The device publishes one response, the client accepts and acknowledges it.
func kindResponse(t *testing.T, r *relay) {
	h, deviceConn, client, clientConn := r.connectedPair(t)
	x := client.newExchange()
	x.publish(clientConn)
	x.deliver(deviceConn, clientConn)
	x.answer(deviceConn)
	x.receive(clientConn, deviceConn)
	clientConn.wantNoMoreFrames()
	deviceConn.close()
	h.open()
}

// A client may complete an exchange after the response, or abort it by completing it earlier.
func kindCompletion(t *testing.T, r *relay) {
	_, deviceConn, client, clientConn := r.connectedPair(t)
	client.newExchange().runAllSteps(clientConn, deviceConn)
	x := client.newExchange() // aborted
	x.publish(clientConn)
	x.deliver(deviceConn, clientConn)
	x.complete(clientConn)
	x.finish(deviceConn, clientConn)
	clientConn.wantNoMoreFrames()
	deviceConn.wantNoMoreFrames()
}

// forbidden returns the frames that role must not send.
func forbidden(x *testExchange, role peer.Role) []peer.Frame {
	all := []peer.Frame{
		x.receipt(peer.Request), x.receipt(peer.Response), x.receipt(peer.Completion), x.inactive(""), x.inactive(peer.Request),
		x.state("open", "accepted", "absent", "absent"), x.refusal("INVALID_FRAME", false), x.client.stateFrame("active"),
		{Type: peer.PushRegistration, State: "registered"}, {Type: peer.CaughtUp},
	}
	if role == peer.ClientRole {
		return append(all, x.message(peer.Response), x.ack(peer.Request), x.ack(peer.Completion),
			peer.Frame{Type: peer.SetClientState, ClientID: x.client.ID, State: "active"})
	}
	return append(all, x.message(peer.Request), x.message(peer.Completion), x.ack(peer.Response))
}

// The relay rejects frames that a client must not send, and they do not change the exchange.
func kindForbidden(t *testing.T, r *relay) {
	_, deviceConn, client, clientConn := r.connectedPair(t)
	x := client.newExchange()
	x.publish(clientConn)
	x.deliver(deviceConn, clientConn)
	for _, f := range forbidden(x, peer.ClientRole) {
		e := client.dial()
		e.send(f)
		e.wantRejected(f.Type + " " + f.Kind)
		e.drop()
	}
	deviceConn.wantNoMoreFrames()
	clientConn.wantNoMoreFrames()
	clientConn.send(x.resume())
	clientConn.want(x.state("open", "delivered", "absent", "absent"))
}

// malformed returns texts that are invalid frames for every role, keyed by their defect. clientID
// and requestID should be valid, so that each text has only that defect.
func malformed(clientID, requestID string) map[string]string {
	ids := fmt.Sprintf(`"client_id":%q,"request_id":%q`, clientID, requestID)
	resume := `{"type":"resume",` + ids
	return map[string]string{
		"nothing":                      "",
		"a space":                      " ",
		"null":                         "null",
		"a number":                     "7",
		"a string":                     `"resume"`,
		"an array":                     "[" + resume + "}]",
		"no JSON":                      "resume",
		"half an object":               resume,
		"two objects":                  resume + "}" + resume + "}",
		"a trailing comma":             resume + ",}",
		"a comment":                    resume + "/**/}",
		"single quotes":                "{'type':'resume'}",
		"a BOM":                        "\ufeff" + resume + "}",
		"no type":                      "{" + ids + "}",
		"type null":                    `{"type":null,` + ids + "}",
		"type 7":                       `{"type":7,` + ids + "}",
		"type array":                   `{"type":["resume"],` + ids + "}",
		"type in upper case":           `{"type":"RESUME",` + ids + "}",
		"type is Type":                 `{"Type":"resume",` + ids + "}",
		"type is empty":                `{"type":"",` + ids + "}",
		"an unknown type":              `{"type":"nonsense",` + ids + "}",
		"no client_id":                 fmt.Sprintf(`{"type":"resume","request_id":%q}`, requestID),
		"no request_id":                fmt.Sprintf(`{"type":"resume","client_id":%q}`, clientID),
		"client_id 7":                  fmt.Sprintf(`{"type":"resume","client_id":7,"request_id":%q}`, requestID),
		"client_id null":               fmt.Sprintf(`{"type":"resume","client_id":null,"request_id":%q}`, requestID),
		"request_id object":            fmt.Sprintf(`{"type":"resume","client_id":%q,"request_id":{}}`, clientID),
		"request_id null":              fmt.Sprintf(`{"type":"resume","client_id":%q,"request_id":null}`, clientID),
		"ack without kind":             `{"type":"ack",` + ids + "}",
		"ack with kind null":           `{"type":"ack","kind":null,` + ids + "}",
		"ack of nothing":               `{"type":"ack","kind":"nothing",` + ids + "}",
		"no kind":                      `{"type":"message","payload":1,` + ids + "}",
		"kind 7":                       `{"type":"message","kind":7,"payload":1,` + ids + "}",
		"an unknown kind":              `{"type":"message","kind":"reply","payload":1,` + ids + "}",
		"kind in upper case":           `{"type":"message","kind":"REQUEST","payload":1,` + ids + "}",
		"a request without payload":    `{"type":"message","kind":"request",` + ids + "}",
		"a response without payload":   `{"type":"message","kind":"response",` + ids + "}",
		"a completion without payload": `{"type":"message","kind":"completion",` + ids + "}",
		"payload is PAYLOAD":           `{"type":"message","kind":"request","PAYLOAD":1,` + ids + "}",
		"a broken payload":             `{"type":"message","kind":"request","payload":{"a":},` + ids + "}",
		"a payload of NaN":             `{"type":"message","kind":"request","payload":NaN,` + ids + "}",
		"an unescaped newline":         "{\"type\":\"message\",\"kind\":\"request\",\"payload\":\"a\nb\"," + ids + "}",
		"a million brackets":           strings.Repeat("[", 100_000),
		"a frame that opens and opens": `{"type":"message",` + ids + `,"kind":"request","payload":` + strings.Repeat(`{"a":`, 40_000),
	}
}

func framesMalformed(t *testing.T, r *relay) {
	h, deviceConn, client, clientConn := r.connectedPair(t)
	for what, text := range malformed(client.ID, newID()) {
		e := client.dial()
		e.sendText(text)
		e.wantRejected(what)
		e.drop()
	}
	deviceConn.wantNoMoreFrames()
	clientConn.wantNoMoreFrames()
	h.open()
}

// A receiver ignores unknown members, whatever they look like.
func framesUnknownMembers(t *testing.T, r *relay) {
	_, deviceConn, client, clientConn := r.connectedPair(t)
	x := client.newExchange()
	with := func(f peer.Frame) string {
		text := string(f.Encode())
		return `{"future":{"type":"resume","deep":[[[]]]},"retry":null,"Type":"nonsense","KIND":7,"payloads":[1],` + text[1:len(text)-1] +
			`,"type ":"ack","error":"no","state":"revoked","":"","ünïcode":"x"}`
	}
	clientConn.sendText(with(x.message(peer.Request)))
	clientConn.want(x.ack(peer.Request))
	deviceConn.want(x.delivery(peer.Request))
	deviceConn.sendText(with(x.ack(peer.Request)))
	clientConn.want(x.receipt(peer.Request))
	deviceConn.sendText(with(x.message(peer.Response)))
	deviceConn.want(x.ack(peer.Response))
	clientConn.want(x.delivery(peer.Response))
	clientConn.sendText(with(x.ack(peer.Response)))
	deviceConn.want(x.receipt(peer.Response))
	clientConn.sendText(with(x.resume()))
	clientConn.want(x.state("open", "delivered", "delivered", "absent"))
}

// A null payload is valid, but a message without a payload member is rejected.
func framesNull(t *testing.T, r *relay) {
	_, deviceConn, client, clientConn := r.connectedPair(t)
	x := client.newExchange()
	for kind := range x.payloads {
		x.payloads[kind] = raw("null")
	}
	x.runAllSteps(clientConn, deviceConn)
	y := client.newExchange()
	bare := y.message(peer.Request)
	bare.Payload = nil
	clientConn.send(bare)
	if clientConn.wantRejected("a message without payload") {
		clientConn = client.dial()
	}
	clientConn.send(y.resume())
	clientConn.want(y.inactive(""))
	deviceConn.wantNoMoreFrames()
}

// A frame of exactly 256 KiB passes in both directions.
func framesLargest(t *testing.T, r *relay) {
	_, deviceConn, client, clientConn := r.connectedPair(t)
	x := client.newExchange()
	for _, kind := range []string{peer.Request, peer.Response, peer.Completion} {
		x.payloads[kind] = raw(`""`)
		room := peer.MaxFrame - len(x.message(kind).Encode())
		x.payloads[kind] = raw(`"` + strings.Repeat("x", room) + `"`)
		if size := len(x.message(kind).Encode()); size != peer.MaxFrame {
			t.Fatalf("the frame has %d bytes, want %d", size, peer.MaxFrame)
		}
	}
	x.runAllSteps(clientConn, deviceConn)
}

// A fragmented message that is never finished has no effect.
func framesFragmented(t *testing.T, r *relay) {
	_, deviceConn, client, clientConn := r.connectedPair(t)
	x := client.newExchange()
	e := client.dial()
	text := x.message(peer.Request).Encode()
	must(t, e.conn.SendPart(stepContext(t), text[:len(text)/2]))
	e.drop()
	clientConn.send(x.resume())
	clientConn.want(x.inactive(""))
	deviceConn.wantNoMoreFrames()
}
