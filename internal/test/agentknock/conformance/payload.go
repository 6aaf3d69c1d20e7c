package conformance

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	peer "blindpost/shared/client/agentknock"
)

// payloads lists the scenarios that check that the relay passes payloads on byte for byte.
var payloads = []scenario{
	{Name: "Payload_BytesUnchanged", Run: payloadBytes},
	{Name: "Payload_ThousandsOfNestedArrays", Run: payloadNested},
	{Name: "Payload_IsNotRead", Run: payloadNotRead},
}

// values are JSON values that do not survive being decoded and encoded again.
var values = map[string]string{
	"null": "null", "true": "true", "false": "false", "zero": "0", "minus zero": "-0", "an empty string": `""`, "an empty object": "{}", "an empty array": "[]",
	"a large number": "123456789012345678901234567890", "a huge number": "1e400", "many digits": "0.10000000000000000000000000000000001",
	"an exponent": "1E+2", "spaces": "{ \"a\" :\t[ 1 ,\r\n 2 ] }", "duplicate members": `{"a":1,"a":2}`, "order": `{"b":1,"a":2,"":3}`,
	"HTML": `"<script>&amp;</script>"`, "escapes": `"\u003c\u0041\/\b\f\n\r\t\\\""`, "a line separator": "\"\u2028\u2029\"",
	"half a surrogate": `"\ud800"`, "a NUL": `"\u0000"`, "letters": `"äöü 漢字 👩‍👩‍👧‍👦 é"`, "a DEL": "\"\x7f\"",
	"a frame":           `{"type":"ack","client_id":"x","request_id":"y","kind":"request","payload":{"type":"message"}}`,
	"members like ours": `{"client_id":null,"kind":"completion","address_id":7}`,
}

func payloadBytes(t *testing.T, r *relay) {
	_, deviceConn, client, clientConn := r.connectedPair(t)
	for what, value := range values {
		x := client.newExchange()
		for kind := range x.payloads {
			x.payloads[kind] = raw(value)
		}
		x.publish(clientConn)
		if f := deviceConn.next(what); keyOf(f) != keyOf(x.delivery(peer.Request)) {
			t.Fatalf("%s: %q became %q", what, value, f.Payload)
		}
		deviceConn.send(x.ack(peer.Request))
		clientConn.want(x.receipt(peer.Request))
		x.answer(deviceConn)
		x.receive(clientConn, deviceConn)
		x.complete(clientConn)
		x.finish(deviceConn, clientConn)
	}
	// The payload may be the first, the last or a middle member of the frame.
	for _, form := range []string{
		`{"payload":%[3]s,"kind":"request","request_id":%[2]q,"client_id":%[1]q,"type":"message"}`,
		"  {\n\"type\" : \"message\" , \"payload\" : %[3]s , \"client_id\":%[1]q, \"kind\":\"request\",\"request_id\":%[2]q}\r\n",
		`{"typ\u0065":"message","client_id":%[1]q,"request_id":%[2]q,"kind":"requ\u0065st","\u0070ayload":%[3]s}`,
	} {
		x := client.newExchange()
		x.payloads[peer.Request] = raw(`{"a":[1, 2 ,{"b":"}"}]}`)
		clientConn.sendText(fmt.Sprintf(form, client.ID, x.id, x.payloads[peer.Request]))
		clientConn.want(x.ack(peer.Request))
		x.deliver(deviceConn, clientConn)
	}
}

// A payload may be any JSON value. A relay must either deliver a deeply nested one, or reject it
// and keep running.
func payloadNested(t *testing.T, r *relay) {
	_, deviceConn, client, clientConn := r.connectedPair(t)
	nested := func(open, end string, depth int) json.RawMessage {
		return raw(strings.Repeat(open, depth) + strings.Repeat(end, depth))
	}
	for what, payload := range map[string]json.RawMessage{
		"100 arrays": nested("[", "]", 100), "9,000 arrays": nested("[", "]", 9_000), "10,000 arrays": nested("[", "]", 10_000),
		"10,000 objects": raw(strings.Repeat(`{"a":`, 10_000) + "1" + strings.Repeat("}", 10_000)),
	} {
		x := client.newExchange()
		x.payloads[peer.Request] = payload
		_ = clientConn.conn.Send(stepContext(t), x.message(peer.Request))
		f, err := clientConn.frame()
		switch {
		case err == nil && keyOf(f) == keyOf(x.ack(peer.Request)):
			x.deliver(deviceConn, clientConn)
			continue
		case what == "100 arrays" || what == "9,000 arrays":
			t.Fatalf("%s: refused with %s, %v, want an ack", what, f, err)
		case err == nil && (f.Type != peer.Error || f.Retryable):
			t.Fatalf("%s: answered with %s, want an ack or a final error", what, f)
		case err != nil:
			clientConn.wantCode(err, 1008)
		}
		t.Logf("%s are refused", what)
		clientConn = client.dial()
		clientConn.send(x.resume())
		clientConn.want(x.inactive(""))
	}
	// 100,000 are as deep as a frame can carry.
	deep := client.newExchange()
	deep.payloads[peer.Request] = nested("[", "]", 100_000)
	e := client.dial()
	e.sendText(string(deep.message(peer.Request).Encode()))
	_, _ = e.frame()
	client.newExchange().deliverAfter(t, client.dial(), deviceConn, deep)
}

// deliverAfter publishes and delivers x's request, and skips the request of before if that arrives.
func (x *testExchange) deliverAfter(t *testing.T, clientConn, deviceConn *peerConn, before *testExchange) {
	t.Helper()
	deviceConn.mayGet(before.delivery(peer.Request))
	x.publish(clientConn)
	if f, err := deviceConn.frame(); err != nil || keyOf(f) != keyOf(x.delivery(peer.Request)) {
		t.Fatalf("the device gets %s, %v, want the request", f, err)
	}
	deviceConn.send(x.ack(peer.Request))
	clientConn.want(x.receipt(peer.Request))
}

// The relay does not interpret a payload, even one that looks like a frame.
func payloadNotRead(t *testing.T, r *relay) {
	_, deviceConn, client, clientConn := r.connectedPair(t)
	other := client.group.pair(deviceConn)
	for _, text := range []string{
		`{"type":"set_client_state","state":"revoked","client_id":"` + client.ID + `"}`,
		`{"error":{"code":-32000,"message":"denied"}}`, `{"method":"pair","params":{"client_token":"x"}}`,
		`[{"type":"error","error":"CLIENT_INACTIVE","message":"no","retryable":false}]`,
		`{"client_id":"` + other.ID + `","request_id":"` + newID() + `","kind":"response"}`,
	} {
		x := client.newExchange()
		for kind := range x.payloads {
			x.payloads[kind] = raw(text)
		}
		x.runAllSteps(clientConn, deviceConn)
	}
}
