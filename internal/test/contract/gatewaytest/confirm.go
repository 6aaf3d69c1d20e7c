package gatewaytest

import (
	"context"
	"encoding/base64"
	"fmt"
	"slices"

	"blindpost/shared/gateway"
)

// This file tests delivery confirmation. A mark is a number that the caller attaches to a posted
// message. A front (a WebSocket server) that confirms follows the message with a ping, and reports the
// mark in a Confirmed event when the pong arrives.

func decode(b []byte) []byte {
	out, _ := base64.StdEncoding.AppendDecode(nil, b) // invalid input fails the caller's comparison
	return out
}

func marked(s string, mark uint64) gateway.Message {
	return gateway.Message{Data: []byte(s), Mark: mark}
}

// testOutcome checks that Post returns Pending on a front that confirms, and Sent on any other.
func testOutcome(s *suite) {
	p, id := s.dial("/")
	want := gateway.Sent
	if s.Confirms {
		want = gateway.Pending
	}
	if got := s.post(id, binary("one")); got != want {
		s.Errorf("Post = %d, want the outcome %d", got, want)
	}
	p.want(false, "one")
	if got := s.post(id, marked("two", 7)); got != want {
		s.Errorf("Post with a mark = %d, want the outcome %d", got, want)
	}
	p.want(false, "two")
}

// confirmedSoFar says which marks have been confirmed by now.
func (s *suite) confirmedSoFar(id gateway.Conn) []uint64 {
	return s.rec.WaitMarks(s.T, id, 0)
}

// testConfirmed checks that a mark is confirmed only after the peer has read the message. The client
// answers pings only while it reads.
func testConfirmed(s *suite) {
	s.needs(s.Confirms)
	p, id := s.dial("/")
	s.post(id, marked("one", 11))
	// The front has had the time to write and to hear from the peer.
	p.send(false, []byte("still not reading"))
	s.rec.WaitFrames(s.T, id, 1)
	if got := s.confirmedSoFar(id); len(got) != 0 {
		s.Errorf("confirmed %v before the peer has read anything", got)
	}
	p.want(false, "one")
	p.readOn()
	if got := s.rec.WaitMarks(s.T, id, 1); !slices.Equal(got, []uint64{11}) {
		s.Errorf("the confirmed marks are %v, want [11]", got)
	}
}

func testConfirmedOrder(s *suite) {
	s.needs(s.Confirms)
	p, id := s.dial("/")
	p.readOn()
	var want []uint64
	for i := range uint64(1000) {
		if i%10 == 0 {
			s.post(id, binary("without a mark"))
		}
		mark := i*i + 1
		s.post(id, marked(fmt.Sprint(i), mark))
		want = append(want, mark)
	}
	if got := s.rec.WaitMarks(s.T, id, len(want)); !slices.Equal(got, want) {
		s.Errorf("confirmed %d marks, the first %v, in another order", len(got), got[:10])
	}
	// Later posts do not bring an old mark again.
	s.post(id, marked("last", 5))
	if got := s.rec.WaitMarks(s.T, id, len(want)+1); got[len(got)-1] != 5 || len(got) != len(want)+1 {
		s.Errorf("confirmed %d marks, the last %d, want %d marks that end with 5", len(got), got[len(got)-1], len(want)+1)
	}
}

func testUnconfirmed(s *suite) {
	s.needs(s.Confirms && s.KnowsEnds)
	p, id := s.dial("/")
	for i := range uint64(10) {
		s.post(id, marked("never read", i+1))
	}
	p.send(false, []byte("alive"))
	s.rec.WaitFrames(s.T, id, 1)
	_ = p.ws.CloseNow()
	s.rec.WaitDisconnect(s.T, id)
	if got := s.confirmedSoFar(id); len(got) != 0 {
		s.Errorf("confirmed %v to a peer that has not read", got)
	}
}

// testConfirmedSerial checks that a connection's Frame and Confirmed events never run concurrently.
// The recorder fails the test if they do.
func testConfirmedSerial(s *suite) {
	s.needs(s.Confirms)
	s.rec.OnFrame = func(ctx context.Context, e gateway.FrameEvent) (gateway.FrameResult, error) {
		_, err := s.Front.Post(ctx, e.Conn, marked(string(e.Data), uint64(len(e.Data))))
		return gateway.FrameResult{}, err
	}
	p, id := s.dial("/")
	p.readOn()
	const n = 300
	for range n {
		p.send(false, []byte("echo"))
	}
	s.rec.WaitFrames(s.T, id, n)
	s.rec.WaitMarks(s.T, id, n)
}
