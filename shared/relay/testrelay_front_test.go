package relay_test

import (
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/gateway"
	"bytes"
	"context"
	"encoding/binary"
	"google.golang.org/protobuf/proto"
	"time"
)

// front is a mock of the WebSocket server. It records the frames that the relay posts (sends) to each connection,
// and produces an event only when the test asks for one.
type front struct {
	s       *testRelay
	conns   map[gateway.Conn]*testConn
	n       int
	outcome gateway.Outcome
	// before is called before a post; it may take time, or fail.
	before func(id gateway.Conn) error
	// recheckClosed makes a post fail if the hook before has closed the connection.
	recheckClosed bool
	// closeFails is a connection that cannot be closed.
	closeFails gateway.Conn
	// denies is a live connection that the front wrongly reports as gone.
	denies gateway.Conn
}

// testConn is one connection of the mock front.
// Its field over is set once the connection has ended.
type testConn struct {
	id           gateway.Conn
	nonce        []byte
	closed       bool              // by the relay; its Disconnect is still to come
	code         gateway.CloseCode // of the relay's close
	disconnected bool              // the front sends no further event for it
	got          []*skaldpb.RelayFrame
	active       time.Time // when the front has heard of the peer last
	marks        []uint64  // of the posted messages that are not confirmed yet
	number       int
	who          string         // the peer's public key; "" before Auth
	wire         [][]byte       // what the peer has sent and the relay has not handled
	last         map[string]int // number of the last message, by sender
	// unanswered is since when the front waits for an answer.
	unanswered time.Time
}

var _ gateway.Front = (*front)(nil)

func (f *front) Post(_ context.Context, id gateway.Conn, m gateway.Message) (gateway.Outcome, error) {
	l := f.conns[id]
	if l == nil || l.closed || l.disconnected || id == f.denies {
		return 0, gateway.ErrGone
	}
	if f.before != nil {
		if err := f.before(id); err != nil {
			return 0, err
		}
		if f.recheckClosed && l.closed {
			return 0, gateway.ErrGone
		}
	}
	frame := new(skaldpb.RelayFrame)
	if err := proto.Unmarshal(m.Data, frame); err != nil || m.Text {
		f.s.fault("the relay sent something that is no frame: %v", err)
		return f.outcome, nil
	}
	if err := wellFormed(frame); err != nil {
		f.s.fault("the relay sent a frame that %w", err)
	}
	l.got = append(l.got, frame)
	f.s.checkArrival(l, frame.GetMessage())
	if m.Mark != 0 && f.outcome == gateway.Pending {
		l.marks = append(l.marks, m.Mark)
	}
	return f.outcome, nil
}

// sentMessage is a message that was sent.
type sentMessage struct {
	ciphertext []byte
	conns      int // how many connections there had been
}

// label writes a sequence number into the start of a ciphertext, by which checkArrival recognises the message.
func (s *testRelay) label(ciphertext []byte) {
	binary.BigEndian.PutUint32(ciphertext, uint32(len(s.sent)))
	s.sent = append(s.sent, sentMessage{ciphertext, s.front.n})
}

// checkArrival checks that on one connection the messages of one sender come in the
// order in which they were sent, and that a live one does not come on a connection
// that was made after it was handled.
func (s *testRelay) checkArrival(l *testConn, m *skaldpb.Message) {
	if len(m.GetCiphertext()) < 4 {
		return
	}
	n := int(binary.BigEndian.Uint32(m.GetCiphertext()))
	if n >= len(s.sent) || !bytes.Equal(s.sent[n].ciphertext, m.GetCiphertext()) {
		return // made by a mutation
	}
	if m.GetLive() && l.number > s.sent[n].conns {
		s.fault("live message %d has waited for another connection", n)
	}
	from := string(m.GetPeer())
	if last, ok := l.last[from]; ok && n <= last {
		s.fault("message %d comes after message %d", n, last)
	}
	if l.last == nil {
		l.last = map[string]int{}
	}
	l.last[from] = n
}

func (f *front) Close(_ context.Context, id gateway.Conn, code gateway.CloseCode, _ string) error {
	l := f.conns[id]
	if l == nil || l.closed || l.disconnected || id == f.denies {
		return gateway.ErrGone
	}
	if id == f.closeFails {
		return errTrouble
	}
	l.closed = true
	l.code = code
	return nil
}

func (f *front) Stat(_ context.Context, id gateway.Conn) (gateway.Stat, error) {
	if l := f.conns[id]; l == nil || l.closed || l.disconnected || id == f.denies {
		return gateway.Stat{}, gateway.ErrGone
	}
	return gateway.Stat{LastActiveAt: f.conns[id].active, Unanswered: f.conns[id].unanswered}, nil
}

func (f *front) Gone(id gateway.Conn) bool { return f.conns[id] == nil || f.conns[id].disconnected }
