package gatewaytest

import (
	"bytes"
	"context"
	"errors"

	"github.com/coder/websocket"

	"blindpost/shared/gateway"
)

// pipes sets up a handler that joins two connections into a pipe, in which the front (the WebSocket
// server under test) forwards their messages directly. A connection's first message names its side,
// "a" or "b".
func (s *suite) pipes() gateway.Piper {
	front, ok := s.Front.(gateway.Piper)
	s.needs(ok)
	s.rec.OnConnect = func(context.Context, gateway.ConnectEvent) (gateway.ConnectResult, error) {
		return gateway.ConnectResult{Pipe: true}, nil
	}
	s.rec.OnFrame = func(ctx context.Context, e gateway.FrameEvent) (gateway.FrameResult, error) {
		side := gateway.Side{Group: "g", ID: "id", Self: string(e.Data), Peer: "a"}
		if side.Self == "a" {
			side.Peer = "b"
		}
		return gateway.FrameResult{}, front.Pipe(ctx, e.Conn, side)
	}
	return front
}

// testPipe checks that messages cross a pipe in both directions without reaching the handler.
func testPipe(s *suite) {
	front := s.pipes()
	a, idA := s.dial("/")
	if !front.Pipes(idA) {
		if err := front.Pipe(s.Context(), idA, gateway.Side{}); !errors.Is(err, gateway.ErrNoPipes) {
			s.Errorf("Pipe on a front without pipes = %v, want ErrNoPipes", err)
		}
		return
	}
	b, idB := s.dial("/")
	large := bytes.Repeat([]byte("0123456789abcdef"), 1<<16)
	a.ws.SetReadLimit(1 << 20)
	a.send(false, []byte("a"))
	a.send(false, []byte("sent before the other side has come"))
	b.send(false, []byte("b"))
	b.want(false, "sent before the other side has come")
	b.send(false, large)
	a.want(false, string(large))
	for _, id := range []gateway.Conn{idA, idB} {
		if frames := s.rec.WaitFrames(s.T, id, 1); len(frames) != 1 {
			s.Errorf("the handler has seen %d frames of %s, want 1", len(frames), id)
		}
		if _, err := s.tryPost(id, binary("in between")); !errors.Is(err, gateway.ErrGone) {
			s.Errorf("Post to a side of a pipe = %v, want ErrGone", err)
		}
	}
	// Closing one side ends both.
	if err := s.Front.Close(s.Context(), idA, gateway.ClosePolicy, "revoked"); err != nil {
		s.Error(err)
	}
	if ce := a.wantClose(); s.CloseCodes && ce.Code != websocket.StatusPolicyViolation {
		s.Errorf("the one side was closed with %d, want 1008", ce.Code)
	}
	if ce := b.wantClose(); s.CloseCodes && ce.Code != websocket.StatusGoingAway {
		s.Errorf("the other side was closed with %d, want 1001", ce.Code)
	}
	s.rec.WaitDisconnect(s.T, idA)
	s.rec.WaitDisconnect(s.T, idB)
	if err := front.Pipe(s.Context(), idA, gateway.Side{}); !errors.Is(err, gateway.ErrGone) {
		s.Errorf("Pipe on an ended connection = %v, want ErrGone", err)
	}
}

// testPipeNotAccepted asks for a pipe of a connection that was not accepted as one.
func testPipeNotAccepted(s *suite) {
	front, ok := s.Front.(gateway.Piper)
	s.needs(ok)
	_, id := s.dial("/")
	if err := front.Pipe(s.Context(), id, gateway.Side{}); !errors.Is(err, gateway.ErrNoPipes) {
		s.Errorf("Pipe on an ordinary connection = %v, want ErrNoPipes", err)
	}
}
