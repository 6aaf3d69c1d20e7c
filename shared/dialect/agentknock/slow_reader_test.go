package agentknock

import (
	"strings"
	"testing"
	"time"

	"blindpost/internal/test/util/faulty"
	peer "blindpost/shared/client/agentknock"
	"blindpost/shared/table"
)

// wantsOnlyClosed checks that the slow client was closed and its device was not. A slow client is one
// that does not read, so that API Gateway refuses posts to it.

func (p *phone) wantsOnlyClosed(slow *simConn) {
	p.t.Helper()
	if device := p.conns[p.conn]; device.closed || !slow.closed {
		p.t.Errorf("the device is closed: %v, the slow client: %v, want false and true", device.closed, slow.closed)
	}
}

func TestSlowClientDoesNotStopTheDrain(t *testing.T) {
	p := newPhone(t, true)
	p.hangUp(p.conn)
	p.settle()
	slow := p.conns[p.client]
	ids := p.asks(1)
	p.client = p.dial(p.scenario.client.path, p.scenario.client.token)
	ids = append(ids, p.asks(1)...)
	slow.full = true
	p.conn = ""
	p.connect()
	p.wants("after the drain", peer.PushRegistration, ids[0], ids[1], peer.CaughtUp)
	p.wantsOnlyClosed(slow)
}

func TestSlowClientDoesNotFailAnAck(t *testing.T) {
	p := newPhone(t, true)
	slow := p.conns[p.client]
	ids := p.asks(1)
	slow.full = true
	p.acks(ids...)
	p.wantsOnlyClosed(slow)
}

// A response to a slow client is retried once, because further retries would cost a job every two
// seconds. The client is then closed, and gets the response after it reconnects.
func TestSlowClientResumesForItsResponse(t *testing.T) {
	p := newPhone(t, true)
	slow := p.conns[p.client]
	x := &testExchange{client: p.exchanges[0].client, id: p.asks(1)[0]}
	p.acks(x.id)
	slow.full = true
	p.says(peer.Message, peer.Response, x.client, x.id)
	p.later(time.Minute)
	p.wantsOnlyClosed(slow)

	p.client = p.dial(p.scenario.client.path, p.scenario.client.token)
	p.frame(p.client, string(peer.Frame{Type: peer.Resume, ClientID: x.client, RequestID: x.id}.Encode()))
	if f, err := peer.Decode([]byte(p.last(p.client)), peer.ClientRole); err != nil || f.Type != peer.Message {
		t.Errorf("the client resumes and gets %s, want the response last", p.conns[p.client].inbox)
	}
}

// A device that does not read is closed too. Its next connection gets the message.
func TestSlowDeviceIsClosed(t *testing.T) {
	p := newPhone(t, true)
	slow := p.conns[p.conn]
	slow.full = true
	ids := p.asks(1)
	p.later(time.Minute)
	if !slow.closed {
		t.Error("the slow device is still connected, want it closed")
	}
	p.conn = ""
	p.connect()
	p.wants("on the next connection", peer.PushRegistration, ids[0], peer.CaughtUp)
}

// failPayloadReads is a hook of a table that fails each read of a payload.
func failPayloadReads(s faulty.Step, do func() error) error {
	if s.Call == faulty.Get && strings.HasPrefix(s.Key.Sort, payloadSort) {
		return table.ErrBusy
	}
	return do()
}

// A retry that fails because the table cannot be read must not be blamed on the device.
func TestFailedReadClosesNoDevice(t *testing.T) {
	p := newPhone(t, true)
	device := p.conns[p.conn]
	device.full = true
	p.asks(1)
	device.full = false
	p.around = func(next table.Table) table.Table { return &faulty.Table{Table: next, Around: failPayloadReads} }
	p.relay, p.knock = p.process()
	p.later(3 * time.Second)
	if device.closed {
		t.Error("the device was closed after one failed post and a failed read, want it open")
	}
}
