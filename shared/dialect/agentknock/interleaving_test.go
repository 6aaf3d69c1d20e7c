package agentknock

import (
	"testing"

	peer "blindpost/shared/client/agentknock"
	"blindpost/shared/table"
)

// The first request of a pairing creates the client. If that happens between a completion's read of
// the client and its read of the exchange, the completion is still counted.
func TestClientThatComesBetweenTwoReads(t *testing.T) {
	c := newScenario(t, true, &testExchange{pairing: true})
	client := c.dial(c.client.path, c.client.token)
	conn, err := c.relay.Conns.Load(t.Context(), client)
	if err != nil {
		t.Fatal(err)
	}
	s, err := sessionOf(conn)
	if err != nil {
		t.Fatal(err)
	}
	x := c.exchanges[0]
	send := func(k string, e Event) {
		t.Helper()
		m := command{
			Client: x.client, Request: x.id, Kind: kind(k), event: e,
			payload: []byte(x.payload(k)), conn: client, connAt: conn.At, pairing: s.Pairing,
		}
		if _, err := c.knock.exchanges.apply(t.Context(), s.keys(), m); err != nil {
			t.Fatal(err)
		}
	}
	c.beforeGet = func(k table.Key) {
		if k == s.keys().exchangeKey(x.id) {
			c.beforeGet = nil
			send(peer.Request, RequestSent)
		}
	}
	send(peer.Completion, CompletionSent)
	record, err := c.knock.store.loadClient(t.Context(), s.keys(), x.client)
	if err != nil || record == nil {
		t.Fatalf("loadClient = %v, %v, want a record", record, err)
	}
	if want := int64(len(x.payload(peer.Request)) + len(x.payload(peer.Completion))); record.Bytes != want || record.Open != 1 {
		t.Errorf("the client counts %d exchanges with %d bytes, want 1 with %d", record.Open, record.Bytes, want)
	}
}

// A resume succeeds even if the device disconnects before the reply. Otherwise the frame would be
// redelivered repeatedly.
func TestDeviceThatIsGoneWhileItResumes(t *testing.T) {
	c := newScenario(t, true, &testExchange{})
	device := c.dial(c.device.path, c.device.token)
	client := c.dial(c.client.path, c.client.token)
	for c.work() {
		continue
	}
	x := c.exchanges[0]
	c.frame(client, string(x.frame(peer.Message, peer.Request).Encode()))
	c.hangUp(device)
	c.frame(device, string(x.frame(peer.Resume, "").Encode())) // fails the test if it fails
}
