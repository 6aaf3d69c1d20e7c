package skald

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"
)

// Some relays send no receipts, which say how much the peer has received. Close then succeeds if the relay ends
// the connection cleanly, and otherwise returns ErrPipeUnconfirmed.
func TestPipeCloseWithoutReceipts(t *testing.T) {
	for name, c := range map[string]struct {
		end  func(ctx context.Context, ws *websocket.Conn)
		want error
	}{
		"answers the close": {func(ctx context.Context, ws *websocket.Conn) { _, _, _ = ws.Read(ctx) }, nil},
		"the peer has left": {func(_ context.Context, ws *websocket.Conn) { _ = ws.Close(websocket.StatusNoStatusRcvd, "") }, nil},
		"breaks":            {func(_ context.Context, ws *websocket.Conn) { _ = ws.CloseNow() }, ErrPipeUnconfirmed},
		"names an error":    {func(_ context.Context, ws *websocket.Conn) { _ = ws.Close(websocket.StatusGoingAway, "idle") }, ErrPipeUnconfirmed},
	} {
		t.Run(name, func(t *testing.T) {
			p := pipeToRelay(t, func(ctx context.Context, ws *websocket.Conn, _ func(byte, byte, string) []byte) {
				_, _, _ = ws.Read(ctx)
				c.end(ctx, ws)
			})
			if _, err := p.Write([]byte("x")); err != nil {
				t.Fatal(err)
			}
			if err := p.Close(); !errors.Is(err, c.want) {
				t.Errorf("Close returned %v, want %v", err, c.want)
			}
		})
	}
}

// Skald's published relay drops the connection instead of answering a close frame. Close must still succeed,
// because the pong to its last ping shows that the relay has read everything.
func TestPipeCloseConfirmedByAPong(t *testing.T) {
	near, far := net.Pipe()
	p := &Pipe{
		socket: &pipeSocket{transport: near, in: bufio.NewReader(near), writing: make(chan struct{}, 1)},
		readBy: newDeadline(), writeBy: newDeadline(), closed: make(chan struct{}), ended: make(chan struct{}), sent: 1,
	}
	go func() {
		defer far.Close()
		for {
			m, err := wsutil.ReadClientMessage(far, nil)
			if err != nil || m[0].OpCode != ws.OpPing {
				return
			}
			_ = ws.WriteFrame(far, ws.NewPongFrame(m[0].Payload))
		}
	}()
	if err := p.Close(); err != nil {
		t.Error(err)
	}
}

// A read deadline that has passed makes Close cut the pipe, although writes still work.
func TestPipeCloseAfterAReadDeadline(t *testing.T) {
	p := pipeToRelay(t, func(ctx context.Context, ws *websocket.Conn, _ func(byte, byte, string) []byte) {
		for err := error(nil); err == nil; {
			_, _, err = ws.Read(ctx)
		}
	})
	_ = p.SetReadDeadline(time.Now())
	if _, err := p.Write([]byte("x")); err != nil {
		t.Fatal(err)
	}
	if err := p.Close(); !errors.Is(err, ErrPipeUnconfirmed) || !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("Close returned %v, want ErrPipeUnconfirmed and ErrDeadlineExceeded", err)
	}
}

func TestPipeRefusesBadFrames(t *testing.T) {
	for name, frames := range map[string]string{
		"too long":               "\x82\x7f\x00\x00\x00\x00\x00\x10\x00\x01",
		"too long with the rest": "\x02\x01x\x80\x7f\x00\x00\x00\x00\x00\x10\x00\x00",
		"masked":                 "\x82\x80\x00\x00\x00\x00",
		"reserved bit":           "\xc2\x00",
		"continuation first":     "\x80\x00",
		"long ping":              "\x89\x7e\x01\x00",
	} {
		s := &pipeSocket{in: bufio.NewReader(strings.NewReader(frames))}
		if _, _, err := s.read(); !errors.Is(err, ErrProtocol) {
			t.Errorf("%s: read = %v, want ErrProtocol", name, err)
		}
	}
	s := &pipeSocket{in: bufio.NewReader(strings.NewReader("\x82\x05abc"))}
	if _, _, err := s.read(); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("read of a truncated frame = %v, want ErrUnexpectedEOF", err)
	}
}
