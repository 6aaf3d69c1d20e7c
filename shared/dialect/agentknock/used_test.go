package agentknock

import (
	"strings"
	"testing"
	"time"

	peer "blindpost/shared/client/agentknock"
)

// A completion that comes before its request, and was acked, is remembered as long as an
// exchange could begin with its id: the clock of a client may be ahead.
func TestCompletionOfTheFutureIsRemembered(t *testing.T) {
	for _, ahead := range []time.Duration{0, time.Minute, maxAhead - time.Second, maxAhead, maxAhead + time.Second, 2 * maxAhead, time.Hour, maxAge} {
		x := &testExchange{}
		c := newScenario(t, false, x)
		x.id = simID(1, c.now.Add(ahead))
		client := c.dial(c.client.path, c.client.token)
		c.frame(client, string(x.frame(peer.Message, peer.Completion).Encode()))
		c.wantLast(client, x.frame(peer.Ack, peer.Completion))
		// The request arrives late, when its id has become valid for a new exchange.
		for _, later := range []time.Duration{0, ahead, ahead + maxAge - time.Minute} {
			c.now = simStart.Add(later)
			c.frame(client, string(x.frame(peer.Message, peer.Request).Encode()))
			if got := c.last(client); strings.Contains(got, `"ack"`) {
				t.Errorf("%v ahead: %v later the request is answered with %s, want no ack", ahead, later, got)
			}
		}
		if payloads, open, _ := c.stored(); payloads+open > 0 {
			t.Errorf("%v ahead: %d payloads and %d exchanges, want none stored", ahead, payloads, open)
		}
	}
}

// An id that is so far ahead that it would have to be remembered for ever is refused, and not
// acked.
func TestCompletionOfAnotherAge(t *testing.T) {
	x := &testExchange{}
	c := newScenario(t, false, x)
	x.id = simID(1, c.now.Add(maxAge+time.Minute))
	client := c.dial(c.client.path, c.client.token)
	c.frame(client, string(x.frame(peer.Message, peer.Completion).Encode()))
	if got := c.last(client); !strings.Contains(got, codeInvalidRequestID) {
		t.Errorf("the completion is answered with %s, want an error for its request id", got)
	}
}

// While the clock was ahead, an exchange expired and the table deleted its payload, but not its
// record. After the clock is set back the exchange stays expired. Its client is told so, instead of
// getting an error for each frame.
func TestExpiredExchangeOfWhichAPartIsBack(t *testing.T) {
	for _, functions := range []bool{false, true} {
		x := &testExchange{}
		c := newScenario(t, functions, x)
		client := c.dial(c.client.path, c.client.token)
		c.frame(client, string(x.frame(peer.Message, peer.Request).Encode()))
		c.wantLast(client, x.frame(peer.Ack, peer.Request))
		c.now = c.now.Add(25 * time.Hour)
		if _, err := c.durable.Sweep(t.Context(), c.now, 1000); err != nil {
			t.Fatal(err)
		}
		c.now = c.now.Add(-24 * time.Hour)
		again := c.dial(c.client.path, c.client.token)
		c.frame(again, string(x.frame(peer.Resume, "").Encode()))
		if got := c.last(again); !strings.Contains(got, `"expired"`) {
			t.Errorf("a resume is answered with %s, want the state expired", got)
		}
		c.frame(again, string(x.frame(peer.Message, peer.Completion).Encode()))
		c.wantLast(again, x.frame(peer.Ack, peer.Completion))
	}
}

// A resume (a query for the state) on a new connection may be handled before the request from an older
// one. The client gives up when it is answered "inactive", so that request must not begin an exchange.
// A request that is sent afterwards does.
func TestResumeThatOvertakesItsRequest(t *testing.T) {
	for _, earlier := range []time.Duration{0, time.Second} {
		x := &testExchange{}
		c := newScenario(t, true, x)
		older, newer := c.dial(c.client.path, c.client.token), c.dial(c.client.path, c.client.token)
		c.frame(newer, string(x.frame(peer.Resume, "").Encode()))
		c.wantLast(newer, x.frame(peer.Inactive, ""))
		c.now = c.now.Add(-earlier) // for the time of the frame
		c.frame(older, string(x.frame(peer.Message, peer.Request).Encode()))
		c.now = c.now.Add(earlier)
		c.wantLast(older, x.frame(peer.Inactive, ""))
		if payloads, open, _ := c.stored(); payloads+open > 0 {
			t.Errorf("%d payloads and %d exchanges, want none stored", payloads, open)
		}
		c.frame(newer, string(x.frame(peer.Message, peer.Request).Encode()))
		c.wantLast(newer, x.frame(peer.Ack, peer.Request))
	}
}

// Wherever the handler of the resume is held up while the request is handled, the client is not
// told inactive about an exchange that begins.
func TestResumeWhileItsRequestIsHandled(t *testing.T) {
	states := 0
	for at := 1; ; at++ {
		x := &testExchange{}
		c := newScenario(t, true, x)
		older, newer := c.dial(c.client.path, c.client.token), c.dial(c.client.path, c.client.token)
		conn, err := c.relay.Conns.Load(t.Context(), older)
		if err != nil {
			t.Fatal(err)
		}
		s, err := sessionOf(conn)
		if err != nil {
			t.Fatal(err)
		}
		var request *outcome
		c.ops = 0
		c.stallAt = at
		c.meanwhile = func() {
			m := command{Client: x.client, Request: x.id, Kind: peer.Request, payload: []byte("1"), conn: older, connAt: conn.At, at: c.now}
			out, err := c.knock.exchanges.apply(t.Context(), s.keys(), m)
			if err != nil {
				t.Fatal(err)
			}
			request = &out
		}
		c.frame(newer, string(x.frame(peer.Resume, "").Encode()))
		if request == nil {
			break
		}
		open := strings.Contains(c.last(newer), `"exchange":"open"`)
		if open {
			states++
		}
		if open != (request.verdict == Changed) {
			t.Errorf("held up at operation %d: the request has verdict %d, and the resume gets %s, want open exactly if the verdict is Changed", at, request.verdict, c.last(newer))
		}
	}
	if states == 0 {
		t.Error("the request never won the race")
	}
}
