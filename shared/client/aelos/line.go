package aelos

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"

	"github.com/coder/websocket"

	"blindpost/internal/wire/textframes"
	"blindpost/internal/wire/wsread"
)

// readLimit is the largest message in bytes. Blindpost can be set to frames of 1 MiB, which are a
// third longer as base64.
const readLimit = 2 << 20

// DialOptions say how to reach a relay.
type DialOptions struct {
	// Client makes the request; nil is the default client. No redirect is followed.
	Client *http.Client
	// Base64 says that binary messages are sent as base64 in text messages, as on API
	// Gateway. A payload then never begins with "{", but a control frame does.
	Base64 bool
	// OnPing, if set, is called for each WebSocket ping and reports whether to answer it.
	OnPing func() bool
}

// Line is a WebSocket connection to a relay. One goroutine may receive and one
// send.
type Line struct {
	ws     *websocket.Conn
	base64 bool
}

// Dial opens a connection. If the relay refuses it with an HTTP response, Dial returns that
// too, with its body closed.
func Dial(ctx context.Context, url string, o DialOptions) (*Line, *http.Response, error) {
	client := http.Client{CheckRedirect: refuseRedirect}
	if o.Client != nil {
		client = *o.Client
		client.CheckRedirect = refuseRedirect
	}
	opts := &websocket.DialOptions{HTTPClient: &client}
	if o.OnPing != nil {
		opts.OnPingReceived = func(context.Context, []byte) bool { return o.OnPing() }
	}
	ws, resp, err := websocket.Dial(ctx, url, opts)
	if err != nil {
		return nil, resp, fmt.Errorf("failed to dial: %w", err)
	}
	ws.SetReadLimit(readLimit)
	return &Line{ws: ws, base64: o.Base64}, resp, nil
}

// refuseRedirect makes the HTTP client return a redirect instead of following it. A redirect could
// lead to a host that only we can reach, or away from TLS.
func refuseRedirect(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }

// Send sends messages.
func (l *Line) Send(ctx context.Context, all ...Message) error {
	for _, m := range all {
		var err error
		switch {
		case m.Text:
			err = textframes.Write(ctx, l.ws, m.Data)
		case l.base64:
			err = textframes.Write(ctx, l.ws, base64.StdEncoding.AppendEncode(nil, m.Data))
		default:
			err = l.ws.Write(ctx, websocket.MessageBinary, m.Data)
		}
		if err != nil {
			return fmt.Errorf("failed to send: %w", err)
		}
	}
	return nil
}

// Receive returns the next message. An error means that the connection has ended, as it does at a
// message of more than 2 MiB.
func (l *Line) Receive(ctx context.Context) (Message, error) {
	kind, data, err := wsread.Next(ctx, l.ws)
	switch {
	case err != nil:
		return Message{}, fmt.Errorf("failed to receive: %w", err)
	case !l.base64:
		return Message{Text: kind == websocket.MessageText, Data: data}, nil
	case kind != websocket.MessageText:
		return Message{}, errors.New("failed to receive: unexpected binary message")
	case len(data) > 0 && data[0] == '{':
		return Message{Text: true, Data: data}, nil
	}
	raw, err := base64.StdEncoding.DecodeString(string(data))
	if err != nil {
		return Message{}, errors.New("failed to receive: neither control frame nor base64")
	}
	return Message{Data: raw}, nil
}

// Close closes the connection with a close frame.
func (l *Line) Close() error { return l.ws.Close(websocket.StatusNormalClosure, "") }

// Abort cuts the connection without a close frame.
func (l *Line) Abort() { _ = l.ws.CloseNow() }
