package agentknock

import (
	"strings"
	"testing"
	"time"

	peer "blindpost/shared/client/agentknock"
)

// The usage counters of a client and a device only grow. When one reaches its limit, a recount
// recomputes it from the exchanges that are really open.

// An expired exchange is subtracted from the counters once: by a recount, and not again when
// the exchange is read.
func TestExpiredIsCountedOutOnce(t *testing.T) {
	exchanges := []*testExchange{{}, {}, {}, {}, {}}
	c := newScenario(t, false, exchanges...)
	lim := DefaultLimits()
	lim.ClientOpenExchanges = 2
	lim.DeviceOpenExchanges = 2
	lim.ExchangeTTL = time.Hour
	c.knock.SetLimits(lim)
	conn := c.dial(c.client.path, c.client.token)
	say := func(f peer.Frame, want, code string) {
		t.Helper()
		c.conns[conn].inbox = nil
		c.frame(conn, string(f.Encode()))
		got, err := peer.Decode([]byte(c.conns[conn].inbox[0]), peer.ClientRole)
		if err != nil || got.Type != want || got.Code != code {
			t.Fatalf("%s is answered with %s, %v, want type %s and code %q", f, got, err, want, code)
		}
	}
	request := func(i int) peer.Frame { return exchanges[i].frame(peer.Message, peer.Request) }
	say(request(0), peer.Ack, "")
	say(request(1), peer.Ack, "")
	say(request(2), peer.Error, codeCapacityExceeded)
	c.now = c.now.Add(time.Hour)
	say(request(2), peer.Ack, "")
	for i := range 2 {
		say(exchanges[i].frame(peer.Resume, ""), peer.State, "")
		say(exchanges[i].frame(peer.Message, peer.Completion), peer.Ack, "")
	}
	say(request(3), peer.Ack, "")
	say(request(4), peer.Error, codeCapacityExceeded)
}

// A late frame of an older connection does not take the exchange from the newer one, on
// which the client waits.
func TestLateFrameOfAnOlderConnection(t *testing.T) {
	x := &testExchange{}
	c := newScenario(t, true, x)
	older := c.dial(c.client.path, c.client.token)
	c.now = c.now.Add(time.Millisecond)
	newer := c.dial(c.client.path, c.client.token)
	request := string(x.frame(peer.Message, peer.Request).Encode())
	c.frame(newer, request)
	c.hangUp(older)
	for range 2 {
		c.frame(older, request)
		c.frame(older, string(x.frame(peer.Resume, "").Encode()))
	}
	device := c.dial(c.device.path, c.device.token)
	c.frame(device, string(x.frame(peer.Message, peer.Response).Encode()))
	inbox := c.conns[newer].inbox
	if len(inbox) == 0 || !strings.Contains(inbox[len(inbox)-1], `"kind":"response"`) {
		t.Errorf("the newer connection got %s, the older one %s, want the response on the newer one", inbox, c.conns[older].inbox)
	}
	// An older connection that is still open may resume the exchange.
	last := c.dial(c.client.path, c.client.token)
	c.now = c.now.Add(time.Millisecond)
	c.frame(c.dial(c.client.path, c.client.token), string(x.frame(peer.Resume, "").Encode()))
	c.frame(last, string(x.frame(peer.Resume, "").Encode()))
	if inbox := c.conns[last].inbox; len(inbox) != 2 || !strings.Contains(inbox[1], `"kind":"response"`) {
		t.Errorf("the older connection got %s, want the state and the response", inbox)
	}
}

// The counter of a client is at its limit, though only one exchange is open. A response in another
// function makes the recount fail its condition. The next request is accepted all the same.
func TestRecountThatLosesARaceRefusesNothing(t *testing.T) {
	for n, stalled := 1, true; stalled; n++ {
		p := newPhone(t, true)
		lim := DefaultLimits()
		lim.ClientOpenExchanges = 2
		p.knock.SetLimits(lim)
		ids := p.asks(2)
		p.acks(ids...)
		x := &testExchange{client: p.exchanges[0].client, id: ids[0]}
		p.frame(p.client, string(x.frame(peer.Message, peer.Completion).Encode()))
		p.says(peer.Ack, peer.Completion, x.client, x.id)
		p.stallAt = p.ops + n
		stalled = false
		p.meanwhile = func() {
			stalled = true
			p.relay, p.knock = p.process()
			p.says(peer.Message, peer.Response, x.client, ids[1])
		}
		x.id = p.asks(1)[0]
		if !p.remembers(x) {
			t.Errorf("step %d: the request is answered with %s, want it accepted", n, p.last(p.client))
		}
	}
}

// The clock is set back, so a new connection seems older, and at one step the front wrongly reports
// it as gone. The client gets the response, or a close after which it resumes.
func TestConnectionThatSeemsOlderAndIsDenied(t *testing.T) {
	for n, denied := 1, true; denied; n++ {
		p := newPhone(t, true)
		x := &testExchange{client: p.exchanges[0].client, id: p.asks(1)[0]}
		p.now = p.now.Add(-time.Minute)
		id := p.dial(p.scenario.client.path, p.scenario.client.token)
		conn := p.conns[id]
		p.stallAt = p.ops + n
		denied = false
		p.meanwhile = func() {
			denied = true
			conn.closed = true
			p.stallAt = p.ops + 1
			p.meanwhile = func() { conn.closed = false }
		}
		p.frame(id, string(x.frame(peer.Message, peer.Request).Encode()))
		p.stallAt = 0
		conn.closed = false
		p.says(peer.Message, peer.Response, x.client, x.id)
		p.later(time.Minute)
		if !conn.closed && p.count(id, peer.Response) == 0 {
			t.Errorf("step %d: the client received only %s, want the response or a closed connection", n, conn.inbox)
		}
	}
}
