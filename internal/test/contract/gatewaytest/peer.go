package gatewaytest

import (
	"encoding/base64"
	"errors"
	"io"
	"net/http"

	"github.com/coder/websocket"

	"blindpost/internal/wire/textframes"
	"blindpost/shared/gateway"
)

// peer is the client side of one connection.
type peer struct {
	t  *suite
	ws *websocket.Conn
}

// dial opens a connection that must be accepted, and returns its id.
func (s *suite) dial(pathAndQuery string) (*peer, gateway.Conn) {
	s.Helper()
	before := len(s.rec.WaitConnects(s.T, 0))
	p := s.dialOnly(pathAndQuery)
	return p, s.rec.WaitConnects(s.T, before+1)[before]
}

// dialOnly is dial for tests that know the id otherwise.
func (s *suite) dialOnly(pathAndQuery string) *peer {
	s.Helper()
	ctx, cancel := s.oneWait()
	defer cancel()
	ws, _, err := websocket.Dial(ctx, s.URL+pathAndQuery, s.dialOptions())
	if err != nil {
		s.Fatalf("failed to dial: %v", err)
	}
	ws.SetReadLimit(-1)
	s.Cleanup(func() { _ = ws.CloseNow() })
	return &peer{t: s, ws: ws}
}

// dialRefused expects a refusal and returns it with its body.
func (s *suite) dialRefused(pathAndQuery string) (*http.Response, string) {
	s.Helper()
	ctx, cancel := s.oneWait()
	defer cancel()
	ws, res, err := websocket.Dial(ctx, s.URL+pathAndQuery, s.dialOptions())
	if err == nil {
		_ = ws.CloseNow()
		s.Fatal("the connection was accepted, want a refusal")
	}
	if res == nil {
		s.Fatalf("no HTTP answer: %v", err)
	}
	body, _ := io.ReadAll(res.Body) // the client library keeps the first KB
	return res, string(body)
}

func (p *peer) send(text bool, data []byte) {
	p.t.Helper()
	if err := p.trySend(text, data); err != nil {
		p.t.Fatalf("failed to send: %v", err)
	}
}

func (p *peer) trySend(text bool, data []byte) error {
	ctx, cancel := p.t.oneWait()
	defer cancel()
	switch {
	case text:
		return textframes.Write(ctx, p.ws, data)
	case p.t.Base64:
		return textframes.Write(ctx, p.ws, base64.StdEncoding.AppendEncode(nil, data))
	}
	return p.ws.Write(ctx, websocket.MessageBinary, data)
}

// read returns the next message, and whether it came as text.
func (p *peer) read() (text bool, data []byte) {
	p.t.Helper()
	ctx, cancel := p.t.oneWait()
	defer cancel()
	kind, data, err := p.ws.Read(ctx)
	if err != nil {
		p.t.Fatalf("failed to read: %v", err)
	}
	return kind == websocket.MessageText, data
}

// want expects the next message.
func (p *peer) want(text bool, data string) {
	p.t.Helper()
	gotText, got := p.read()
	if !text && p.t.Base64 {
		gotText = !gotText
		got, _ = base64.StdEncoding.AppendDecode(nil, got) // invalid input fails the comparison
	}
	if gotText != text || string(got) != data {
		p.t.Fatalf("got text=%v %.40q (%d bytes), want text=%v %.40q (%d bytes)", gotText, got, len(got), text, data, len(data))
	}
}

// wantClose expects the end of the connection and returns what the close frame
// said.
func (p *peer) wantClose() websocket.CloseError {
	p.t.Helper()
	ctx, cancel := p.t.oneWait()
	defer cancel()
	_, data, err := p.ws.Read(ctx)
	if err == nil {
		p.t.Fatalf("got %.40q, want a close frame", data)
	}
	var ce websocket.CloseError
	if !errors.As(err, &ce) && ctx.Err() != nil {
		p.t.Fatal("the connection was not closed")
	}
	return ce
}

// readOn keeps reading in the background, so that pings are answered.
func (p *peer) readOn() {
	p.t.spawn(func() {
		for {
			if _, _, err := p.ws.Read(p.t.Context()); err != nil {
				return
			}
		}
	})
}
