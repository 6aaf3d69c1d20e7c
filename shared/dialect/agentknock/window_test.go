package agentknock

import (
	"fmt"
	"strings"
	"testing"
	"time"

	peer "blindpost/shared/client/agentknock"
	"blindpost/shared/gateway"
)

// These tests cover flow control. A device's connection has a window of 32 slots by default, and each
// frame holds a slot until it is acknowledged or times out. Messages may use 24 slots, and the rest is
// reserved for other frames, called control frames.

// phone is a scenario in which the test sends the device's frames itself, and so decides what is acked.
type phone struct {
	*scenario
	conn   gateway.Conn
	client gateway.Conn
	n      int // number of exchanges begun so far
}

// newPhone returns a connected device with one client. The limits on rates and on the client's open
// exchanges are off, so that the delivery window decides what is sent.
func newPhone(t *testing.T, functions bool) *phone {
	p := &phone{scenario: newScenario(t, functions, &testExchange{})}
	lim := DefaultLimits()
	lim.ClientExchangesPerMinute = 0
	lim.DeviceExchangesPerMinute = 0
	lim.ClientOpenExchanges = 0
	p.knock.SetLimits(lim)
	p.client = p.dial(p.scenario.client.path, p.scenario.client.token)
	p.connect()
	return p
}

func (p *phone) connect() {
	if p.conn != "" {
		p.hangUp(p.conn)
		p.settle()
	}
	p.conn = p.dial(p.device.path, p.device.token)
	p.settle()
}

// asks has the client begin exchanges, and returns their ids.
func (p *phone) asks(n int) (ids []string) {
	for range n {
		p.n++
		x := &testExchange{client: p.exchanges[0].client, id: simID(p.n, p.now)}
		p.frame(p.client, string(x.frame(peer.Message, peer.Request).Encode()))
		ids = append(ids, x.id)
	}
	return ids
}

// says sends a frame from the device.
func (p *phone) says(typ, kind, client, id string) {
	f := peer.Frame{Type: typ, ClientID: client, RequestID: id, Kind: kind}
	if typ == peer.Message {
		f.Payload = []byte("1")
	}
	p.frame(p.conn, string(f.Encode()))
}

func (p *phone) acks(ids ...string) {
	for _, id := range ids {
		p.says(peer.Ack, peer.Request, p.exchanges[0].client, id)
	}
}

// read consumes the device's inbox. It returns the request id of each message, and the type of each
// other frame.
func (p *phone) read() (all []string) {
	for _, text := range p.conns[p.conn].inbox {
		f, err := peer.Decode([]byte(text), peer.DeviceRole)
		if err != nil {
			p.t.Fatal(err)
		}
		if f.Type == peer.Message {
			all = append(all, f.RequestID)
		} else {
			all = append(all, f.Type)
		}
	}
	p.conns[p.conn].inbox = nil
	return all
}

// wants checks that read returns exactly want. what labels the failure.
func (p *phone) wants(what string, want ...string) {
	p.t.Helper()
	if got := p.read(); fmt.Sprint(got) != fmt.Sprint(want) {
		p.t.Errorf("%s: the device is sent\n%s\nwant\n%s", what, strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// later advances the clock by d, and runs the jobs that become due.
func (p *phone) later(d time.Duration) {
	end := p.now.Add(d)
	for {
		p.settle()
		next := end
		for _, j := range p.jobs {
			if j.At.Before(next) {
				next = j.At
			}
		}
		if !next.Before(end) {
			p.now = end
			p.settle()
			return
		}
		p.now = next
	}
}

func inBothModes(t *testing.T, test func(t *testing.T, functions bool)) {
	t.Run("one binary", func(t *testing.T) { test(t, false) })
	t.Run("functions", func(t *testing.T) { test(t, true) })
}

// messagesAtOnce is how many unacknowledged messages a device may have.
const messagesAtOnce = 24

// A device is sent at most messagesAtOnce unacknowledged messages, whether stored or live, in the
// order of acceptance. Each ack makes room for one more.
func TestDeviceIsPaced(t *testing.T) {
	inBothModes(t, func(t *testing.T, functions bool) {
		p := newPhone(t, functions)
		p.wants("at first", peer.PushRegistration, peer.CaughtUp)
		ids := p.asks(70)
		p.wants("live", ids[:messagesAtOnce]...)
		p.acks(ids[:3]...)
		p.settle()
		p.wants("after three acks", ids[messagesAtOnce:messagesAtOnce+3]...)

		p.connect()
		rest := ids[3:]
		p.wants("on connect", append([]string{peer.PushRegistration}, rest[:messagesAtOnce]...)...)
		for i, id := range rest {
			p.acks(id)
			p.settle()
			if got := p.read(); i+messagesAtOnce < len(rest) && (len(got) == 0 || got[0] != rest[i+messagesAtOnce]) {
				t.Fatalf("after ack %d the device is sent %s, want the next message first", i, got)
			}
		}
		more := p.asks(2)
		p.wants("in the end", more...)
	})
}

// Control frames count against the window too. Replies to the device wait, in order, until it acks
// a later frame or ten seconds have passed.
func TestAnswersArePaced(t *testing.T) {
	inBothModes(t, func(t *testing.T, functions bool) {
		p := newPhone(t, functions)
		p.later(controlTimeout)
		p.read()
		for n := range 70 {
			p.says(peer.Resume, "", p.exchanges[0].client, simID(1000+n, p.now))
		}
		answers := func(n int) (all []string) {
			for range n {
				all = append(all, peer.Inactive)
			}
			return all
		}
		p.wants("at once", answers(32)...)
		id := p.asks(1)[0]
		p.wants("a request that has to wait")
		p.later(controlTimeout - time.Second)
		p.wants("too early")
		p.later(time.Second)
		p.wants("after ten seconds", answers(32)...)
		p.later(controlTimeout)
		p.wants("after ten more", append(answers(6), id)...)

		for range 40 {
			p.says(peer.Resume, "", p.exchanges[0].client, simID(2000, p.now))
		}
		// An ack of the request shows that the frames before it were handled. It says nothing about
		// later ones.
		if n := len(p.read()); n != 32-7 {
			t.Errorf("%d answers beside the seven frames, want 25", n)
		}
		p.acks(id)
		p.settle()
		p.wants("after an ack", answers(7)...)
	})
}

// Initial pairings take at most eight slots, so that unknown clients cannot block an owner who ignores them.
func TestUnknownClientsArePaced(t *testing.T) {
	inBothModes(t, func(t *testing.T, functions bool) {
		p := newPhone(t, functions)
		p.read()
		for n := range 20 {
			p.mustBeginPairing(100+n, fmt.Sprintf("203.0.%d.1", n))
		}
		if got := p.read(); len(got) != 8 {
			t.Errorf("the device received %d of 20 pairing requests, want 8", len(got))
		}
		ids := p.asks(3)
		p.wants("the owner's own", ids...)
		p.connect()
		got := p.read()
		if len(got) != 1+8+3 || got[len(got)-1] != ids[2] {
			t.Errorf("on connect the device is sent %s, want push_registration, 8 pairings and the owner's 3 requests", got)
		}
		p.later(controlTimeout) // the pairings delay caught_up only briefly
		p.wants("then", peer.CaughtUp)
	})
}

// A message that the device skips while it acks others moves to the back of the queue, and frees its slot.
func TestLateMessageGoesBehind(t *testing.T) {
	inBothModes(t, func(t *testing.T, functions bool) {
		p := newPhone(t, functions)
		p.read()
		ids := p.asks(60)
		poison := ids[:messagesAtOnce-1] // the messages that the device skips
		rest := ids[messagesAtOnce-1:]
		p.read()
		p.acks(rest[0])
		p.settle()
		p.wants("the only place", rest[1])
		p.later(ackTimeout - time.Second)
		p.wants("too early")
		p.acks(rest[1])
		p.later(2 * time.Second)
		got := p.read()
		if len(got) != messagesAtOnce || got[0] != rest[2] {
			t.Fatalf("when the others count no more, the device is sent %s, want a full window of the next messages", got)
		}
		p.acks(rest[2:]...)
		p.settle()
		p.read()
		// On the next connection they come last, a few of them at a time.
		next := p.asks(2)
		p.read()
		p.connect()
		want := append([]string{peer.PushRegistration}, next...)
		p.wants("on connect", append(want, poison[:8]...)...)
		p.later(controlTimeout)
		p.wants("it does not wait for all of them", peer.CaughtUp)
		p.later(ackTimeout)
		p.wants("a minute later", poison[8:16]...)
		p.acks(poison...)
		p.settle()
		p.acks(p.read()...)
		p.acks(next...)
		if payloads, _, _ := p.stored(); payloads != 0 {
			t.Errorf("%d messages wait, want 0", payloads)
		}
	})
}

// A device that acks nothing is sent one more message each minute. If it acks that one, all older
// messages move to the back of the queue.
func TestDeviceThatAcksNothing(t *testing.T) {
	inBothModes(t, func(t *testing.T, functions bool) {
		p := newPhone(t, functions)
		p.read()
		ids := p.asks(60)
		p.read()
		for i := range 3 {
			p.later(ackTimeout)
			p.wants("a minute later", ids[messagesAtOnce+i])
		}
		p.acks(ids[messagesAtOnce+2])
		p.settle()
		if got := p.read(); len(got) != messagesAtOnce {
			t.Errorf("after the ack the device received %d messages, want %d", len(got), messagesAtOnce)
		}
	})
}

// After the clock is set back, the future timestamps of outstanding frames count as now.
func TestWindowWhenTheClockIsSetBack(t *testing.T) {
	inBothModes(t, func(t *testing.T, functions bool) {
		p := newPhone(t, functions)
		p.read()
		for n := range 70 {
			p.says(peer.Resume, "", p.exchanges[0].client, simID(1000+n, p.now))
		}
		at := len(p.read())
		p.now = p.now.Add(-time.Hour)
		id := p.asks(1)[0]
		p.later(2 * controlTimeout)
		if got := p.read(); len(got) != 70-at+1 || got[len(got)-1] != id {
			t.Errorf("an hour back, the device is sent %s, want the remaining replies and then the request", got)
		}
	})
}

// The window also counts bytes: little more than a megabyte may be outstanding.
func TestLargeMessagesArePaced(t *testing.T) {
	p := newPhone(t, false)
	p.read()
	for n := range 12 {
		x := &testExchange{client: p.exchanges[0].client, id: simID(n+1, p.now)}
		f := x.frame(peer.Message, peer.Request)
		f.Payload = []byte(`"` + strings.Repeat("x", 200_000) + `"`)
		p.frame(p.client, string(f.Encode()))
	}
	if got := p.read(); len(got) != 5 {
		t.Errorf("the device is sent %d messages of 200 KB, want 5", len(got))
	}
}
