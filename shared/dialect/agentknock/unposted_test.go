package agentknock

import (
	"slices"
	"testing"
	"time"

	peer "blindpost/shared/client/agentknock"
	"blindpost/shared/gateway"
)

// diesAfter hands a frame of the client to a function that dies after a step. It returns the event, and
// false if the function has fewer steps.
func (p *phone) diesAfter(step int, f peer.Frame) (gateway.FrameEvent, bool) {
	e := gateway.FrameEvent{Conn: p.client, ID: "interrupted", Data: f.Encode(), Text: true, At: p.now}
	p.crashAt = p.ops + step
	p.afterEffect = true
	_, _ = p.relay.Frame(p.t.Context(), e) // revive reports the crash
	p.crashAt = 0
	return e, p.revive()
}

// waits reports whether a message of an exchange is stored for the device. It makes the device reconnect.
func (p *phone) waits(x *testExchange) bool {
	p.connect()
	return slices.Contains(p.read(), x.id)
}

// A function dies after any step of a message, and the client is suspended before the frame comes again.
// If the message was stored, the device gets it without connecting again.
func TestStoredMessageOfASuspendedClientIsPosted(t *testing.T) {
	for _, kind := range []string{peer.Request, peer.Completion} {
		for step := 1; ; step++ {
			p := newPhone(t, true)
			x := &testExchange{client: p.exchanges[0].client, id: simID(1, p.now)}
			if kind == peer.Completion {
				p.acks(p.asks(1)...)
			}
			p.read()
			event, died := p.diesAfter(step, x.frame(peer.Message, kind))
			if !died {
				break
			}
			p.frame(p.conn, string(peer.Frame{Type: peer.SetClientState, ClientID: x.client, State: "suspended"}.Encode()))
			if _, err := p.relay.Frame(t.Context(), event); err != nil {
				t.Fatal(err)
			}
			if posted := slices.Contains(p.read(), x.id); posted != p.waits(x) {
				t.Errorf("%s, step %d: posted: %t, stored: %t, want them equal", kind, step, posted, !posted)
			}
		}
	}
}

// A request's handler dies after any step, and the frame is never retried. The client reconnects and
// sends only the completion. If the request was stored, it must be posted to the device.
func TestCompletionOnANewConnectionPostsItsRequest(t *testing.T) {
	for step := 1; ; step++ {
		p := newPhone(t, true)
		x := &testExchange{client: p.exchanges[0].client, id: simID(1, p.now)}
		if _, died := p.diesAfter(step, x.frame(peer.Message, peer.Request)); !died {
			break
		}
		p.hangUp(p.client)
		p.settle()
		again := p.dial(p.scenario.client.path, p.scenario.client.token)
		p.frame(again, string(x.frame(peer.Message, peer.Completion).Encode()))
		if posted := slices.Contains(p.read(), x.id); posted != p.waits(x) {
			t.Errorf("step %d: posted: %t, stored: %t, want them equal", step, posted, !posted)
		}
	}
}

// Any step of a message fails, and the frame is given up. The client may have its ack, and then never
// comes back. If the message was stored, the device gets it all the same.
func TestStoredMessageOfAFrameThatIsGivenUpIsPosted(t *testing.T) {
	for _, kind := range []string{peer.Request, peer.Completion} {
		for step, failed := 1, true; failed; step++ {
			p := newPhone(t, true)
			x := &testExchange{client: p.exchanges[0].client, id: simID(1, p.now)}
			if kind == peer.Completion {
				p.acks(p.asks(1)...)
			}
			p.read()
			failed = false
			p.failAt = p.ops + step
			p.failed = func() { failed = true }
			p.afterEffect = true
			event := gateway.FrameEvent{Conn: p.client, ID: "last", Data: x.frame(peer.Message, kind).Encode(), Text: true, At: p.now}
			_, _ = p.relay.Frame(t.Context(), event) // nobody tries it again
			p.failAt = 0
			p.hangUp(p.client)
			p.later(time.Minute)
			if posted := slices.Contains(p.read(), x.id); posted != p.waits(x) {
				t.Errorf("%s, step %d: posted: %t, stored: %t, want them equal", kind, step, posted, !posted)
			}
		}
	}
}
