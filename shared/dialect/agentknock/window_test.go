package agentknock

import (
	"fmt"
	"strings"
	"testing"
	"time"

	peer "blindpost/shared/client/agentknock"
	"blindpost/shared/gateway"
)

// phone is a device of a test that says by itself what it acks.
type phone struct {
	*cast
	conn   gateway.Conn
	client gateway.Conn
	n      int
}

// newPhone is a device that is connected, with one client, and a limit on what is outstanding.
func newPhone(t *testing.T, functions bool) *phone {
	p := &phone{cast: newCast(t, functions, &stageDeal{})}
	lim := DefaultLimits()
	lim.ClientExchangesPerMinute, lim.DeviceExchangesPerMinute, lim.ClientOpenExchanges = 0, 0, 0
	p.knock.SetLimits(lim)
	p.client = p.dial(p.cast.client.path, p.cast.client.token)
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
		x := &stageDeal{client: p.deals[0].client, id: stageID(p.n, p.now)}
		p.frame(p.client, string(x.frame(peer.Message, peer.Request).Encode()))
		ids = append(ids, x.id)
	}
	return ids
}

func (p *phone) says(typ, kind, client, id string) {
	f := peer.Frame{Type: typ, ClientID: client, RequestID: id, Kind: kind}
	if typ == peer.Message {
		f.Payload = []byte("1")
	}
	p.frame(p.conn, string(f.Encode()))
}

func (p *phone) acks(ids ...string) {
	for _, id := range ids {
		p.says(peer.Ack, peer.Request, p.deals[0].client, id)
	}
}

// read takes what has come, and returns the ids of messages, and the types of other frames.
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

func (p *phone) wants(what string, want ...string) {
	p.t.Helper()
	if got := p.read(); fmt.Sprint(got) != fmt.Sprint(want) {
		p.t.Errorf("%s: the device is sent\n%s\nnot\n%s", what, strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// later lets time pass, with the jobs of that time.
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

func inBothModes(t *testing.T, tell func(t *testing.T, functions bool)) {
	t.Run("one binary", func(t *testing.T) { tell(t, false) })
	t.Run("functions", func(t *testing.T) { tell(t, true) })
}

// messagesAtOnce is how many messages a device is sent that acks none.
const messagesAtOnce = 24

// A device is sent so many messages and no more, whether they have waited for it or come while
// it is connected; each ack makes room for one. The order is that of acceptance.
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
				t.Fatalf("after ack %d the device is sent %s", i, got)
			}
		}
		more := p.asks(2)
		p.wants("in the end", more...)
	})
}

// What a device is told beside messages counts too. Answers to what it sends wait for room,
// until it acks something that came later, or ten seconds are over; they come in their order.
func TestAnswersArePaced(t *testing.T) {
	inBothModes(t, func(t *testing.T, functions bool) {
		p := newPhone(t, functions)
		p.later(controlTimeout)
		p.read()
		for n := range 70 {
			p.says(peer.Resume, "", p.deals[0].client, stageID(1000+n, p.now))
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
			p.says(peer.Resume, "", p.deals[0].client, stageID(2000, p.now))
		}
		// What was posted before the request was handled before it. Of what came after it
		// nobody knows.
		if n := len(p.read()); n != 32-7 {
			t.Errorf("%d answers beside the seven frames", n)
		}
		p.acks(id)
		p.settle()
		p.wants("after an ack", answers(7)...)
	})
}

// Initial pairings have at most eight places, so that strangers do not hold up an owner who does
// not answer them.
func TestStrangersArePaced(t *testing.T) {
	inBothModes(t, func(t *testing.T, functions bool) {
		p := newPhone(t, functions)
		p.read()
		for n := range 20 {
			p.pairs(100+n, fmt.Sprintf("203.0.%d.1", n))
		}
		if got := p.read(); len(got) != 8 {
			t.Errorf("of 20 strangers the device hears %d", len(got))
		}
		ids := p.asks(3)
		p.wants("the owner's own", ids...)
		p.connect()
		got := p.read()
		if len(got) != 1+8+3 || got[len(got)-1] != ids[2] {
			t.Errorf("on connect the device is sent %s", got)
		}
		p.later(controlTimeout) // the strangers hold up the rest for a moment only
		p.wants("then", peer.CaughtUp)
	})
}

// A message that the device does not ack while it acks others comes after them, and takes no
// place any more.
func TestLateMessageGoesBehind(t *testing.T) {
	inBothModes(t, func(t *testing.T, functions bool) {
		p := newPhone(t, functions)
		p.read()
		ids := p.asks(60)
		poison, rest := ids[:messagesAtOnce-1], ids[messagesAtOnce-1:]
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
			t.Fatalf("when the others count no more, the device is sent %s", got)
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
			t.Errorf("%d messages wait", payloads)
		}
	})
}

// A device that acks nothing is asked once a minute whether it would ack another one. If it
// does, all that is older goes behind.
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
			t.Errorf("then it is sent %d", len(got))
		}
	})
}

// Times of what is outstanding that lie ahead, because the clock was set back, count as now.
func TestWindowWhenTheClockIsSetBack(t *testing.T) {
	inBothModes(t, func(t *testing.T, functions bool) {
		p := newPhone(t, functions)
		p.read()
		for n := range 70 {
			p.says(peer.Resume, "", p.deals[0].client, stageID(1000+n, p.now))
		}
		at := len(p.read())
		p.now = p.now.Add(-time.Hour)
		id := p.asks(1)[0]
		p.later(2 * controlTimeout)
		if got := p.read(); len(got) != 70-at+1 || got[len(got)-1] != id {
			t.Errorf("an hour back, the device is sent %s", got)
		}
	})
}

// A large message counts as what it is: little more than a megabyte is outstanding.
func TestLargeMessagesArePaced(t *testing.T) {
	p := newPhone(t, false)
	p.read()
	for n := range 12 {
		x := &stageDeal{client: p.deals[0].client, id: stageID(n+1, p.now)}
		f := x.frame(peer.Message, peer.Request)
		f.Payload = []byte(`"` + strings.Repeat("x", 200_000) + `"`)
		p.frame(p.client, string(f.Encode()))
	}
	if got := p.read(); len(got) != 5 {
		t.Errorf("the device is sent %d messages of 200 KB", len(got))
	}
}
