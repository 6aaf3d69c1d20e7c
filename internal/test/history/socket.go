package history

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"io"
	"net"
	"net/url"
	"time"

	"github.com/gobwas/ws"
)

// simplexLink is one direction of a simulated network connection. Like TCP, it keeps the order.
type simplexLink struct {
	h       *History
	latency time.Duration
	stalled moment // until when
	dead    bool
	waiting []func()
}

// transmit calls arrive after the link's latency and any stall, unless the link is dead by then.
func (w *simplexLink) transmit(arrive func()) {
	w.waiting = append(w.waiting, arrive)
	w.h.after(w.latency, w.next)
}

// onLastArrival calls f at the moment when the last transmitted item arrives. If f were sent on its own, a stall
// could come between the two.
func (w *simplexLink) onLastArrival(f func()) {
	last := len(w.waiting) - 1
	arrive := w.waiting[last]
	w.waiting[last] = func() {
		f()
		arrive()
	}
}

func (w *simplexLink) next() {
	if wait := w.stalled - w.h.now(); wait > 0 {
		w.h.after(wait, w.next)
		return
	}
	arrive := w.waiting[0]
	w.waiting = w.waiting[1:]
	if !w.dead {
		arrive()
	}
}

// socket is one WebSocket connection, with the network between the peer and the relay.
type socket struct {
	*peer
	name     string
	up, down simplexLink
	out      chan ws.Frame
	release  func() // closes the real connection

	// What the peer knows.
	dialled, opened, ended moment
	status                 int  // of a refused upgrade
	dismissed              bool // by the relay
	heard                  moment
	pongs                  []moment // that the peer sent

	// What only the network knows.
	faultAt    moment // when the first peer fault hit it
	lastSentAt moment // when the relay was last given a frame
	bye        moment // when the relay was given the peer's close frame
	posted     moment // when the last message left the relay
}

func (s *socket) String() string { return s.name }

// healthy reports that the connection is open, and that its network works.
func (s *socket) healthy() bool { return s != nil && s.opened != 0 && s.ended == 0 && !s.down.dead }

// run upgrades the connection and reads it until it ends.
func (s *socket) run(ctx context.Context, path, header string) {
	var refused ws.StatusError
	errors.As(s.read(ctx, path, header), &refused)
	s.release()
	s.h.do(func() {
		s.down.transmit(func() {
			s.status = int(refused)
			s.end("is closed")
		})
	})
}

func (s *socket) read(ctx context.Context, path, header string) error {
	conn, err := s.h.relay.Dial()
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { conn.Close() })
	in, _, err := ws.Dialer{Header: ws.HandshakeHeaderString(header)}.Upgrade(conn, &url.URL{Scheme: "ws", Host: "localhost", Path: path})
	if err != nil {
		return err
	}
	if in == nil {
		in = bufio.NewReaderSize(conn, 512)
	}
	s.h.running.Go(func() { s.write(ctx, conn) })
	s.h.do(func() { s.down.transmit(s.open) })
	for {
		f, err := ReadFrame(in)
		if err != nil {
			return err
		}
		if s.h.House == Cloud && f.Header.OpCode == ws.OpText {
			if raw, err := base64.StdEncoding.AppendDecode(nil, f.Payload); err == nil {
				f = ws.NewBinaryFrame(raw)
			}
		}
		s.h.do(func() {
			if s.h.unordered() && f.Header.OpCode == ws.OpText && bytes.HasPrefix(f.Payload, []byte(`{"message":`)) {
				s.refused()
				return
			}
			if f.Header.OpCode.IsData() {
				s.posted = s.h.now()
				if s.onWire != nil {
					s.onWire(s, f.Payload)
				}
			}
			s.down.transmit(func() { s.receive(f) })
		})
	}
}

// refused carries API Gateway's error frame to the peer.
func (s *socket) refused() {
	s.h.Counts["frames refused by API Gateway"]++
	if s.onRefused == nil { // the protocol cannot repeat the frame on this connection
		s.faultAt = cmp.Or(s.faultAt, s.h.now())
	}
	s.down.transmit(func() {
		if s.ended != 0 {
			return
		}
		s.h.note(s.name, "< error of API Gateway")
		if s.onRefused != nil {
			s.onRefused(s)
		} else {
			s.close()
		}
	})
}

func (s *socket) write(ctx context.Context, conn net.Conn) {
	for {
		select {
		case <-ctx.Done():
			return
		case f := <-s.out:
			_, _ = conn.Write(ws.MustCompileFrame(ws.MaskFrame(f))) // the reader reports the end
		}
	}
}

func (s *socket) open() {
	if s.ended != 0 {
		return
	}
	s.opened = s.h.now()
	s.h.note(s.name, "is open")
	s.h.after(pingEvery, s.ping)
	s.onOpen(s)
}

func (s *socket) ping() {
	if s.ended != 0 {
		return
	}
	asked := s.h.now()
	s.frame(ws.NewPingFrame(nil))
	s.h.after(pongWithin, func() {
		if s.heard < asked {
			s.cancel("gets no pong")
		}
		s.h.after(pingEvery-pongWithin, s.ping)
	})
}

func (s *socket) receive(f ws.Frame) {
	if s.ended != 0 {
		return
	}
	s.heard = s.h.now()
	switch f.Header.OpCode {
	case ws.OpPing:
		s.pongs = append(s.pongs, s.heard)
		s.frame(ws.NewPongFrame(f.Payload))
	case ws.OpPong:
	case ws.OpClose:
		code, reason := ws.ParseCloseFrameData(f.Payload)
		s.h.note(s.name, "< close %d %s", code, reason)
		s.dismissed = true
		s.close()
	default:
		s.onFrame(s, f.Payload, f.Header.OpCode == ws.OpText)
		s.count()
	}
}

func (s *socket) frame(f ws.Frame) {
	if s.ended != 0 {
		return
	}
	s.up.transmit(func() {
		select {
		case s.out <- f:
			s.lastSentAt = s.h.now()
			if f.Header.OpCode == ws.OpClose && !s.dismissed {
				s.bye = s.lastSentAt
			}
		default: // the relay does not read, and the peer's buffer is full
			s.cut()
		}
	})
}

func (s *socket) text(b []byte) {
	s.h.note(s.name, "> %s", b)
	s.frame(ws.NewTextFrame(b))
	s.count()
}

func (s *socket) binary(b []byte) {
	if s.h.House == Cloud {
		s.frame(ws.NewTextFrame(base64.StdEncoding.AppendEncode(nil, b)))
	} else {
		s.frame(ws.NewBinaryFrame(b))
	}
	s.count()
}

// expect gives up the connection if an answer does not come.
func (s *socket) expect(what string, came func() bool) {
	s.h.after(answerWithin, func() {
		if s.ended == 0 && !came() {
			s.timeOut(what)
		}
	})
}

// timeOut gives up the connection for a missing answer. That is a finding unless a fault can explain it.
func (s *socket) timeOut(what string) {
	if s.faultAt == 0 && s.h.steady() && s.h.House != Process {
		s.h.fail("answer", "%v gets no %s, and nothing is broken", s, what)
	}
	s.cancel("gets no " + what)
}

// close ends the connection in good order.
func (s *socket) close() {
	s.frame(ws.NewCloseFrame(ws.NewCloseFrameBody(ws.StatusNormalClosure, "")))
	s.h.after(10*time.Millisecond, func() { s.up.transmit(s.release) })
	s.end("closes")
}

// cancel ends the connection without a close frame.
func (s *socket) cancel(why string) {
	s.up.transmit(s.release)
	s.end(why)
}

// cut resets the connection: both sides notice, and what was under way is lost.
func (s *socket) cut() {
	s.up.dead = true
	s.down.dead = true
	s.release()
	s.end("is cut")
}

func (s *socket) end(how string) {
	if s.ended != 0 {
		return
	}
	s.ended = s.h.now()
	s.h.note(s.name, "%s (status %d)", how, s.status)
	s.sock = nil
	s.onEnd(s)
	s.backOff()
}

// ReadFrame reads one WebSocket frame. Those of a history are small.
func ReadFrame(r io.Reader) (f ws.Frame, err error) {
	if f.Header, err = ws.ReadHeader(r); err != nil {
		return f, err
	}
	if f.Header.Length > 1<<20 {
		return f, errors.New("the frame is too long")
	}
	f.Payload = make([]byte, f.Header.Length)
	_, err = io.ReadFull(r, f.Payload)
	return f, err
}
