package skald

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coder/websocket"
	"github.com/gobwas/ws"

	"blindpost/internal/wire/pipereceipt"
	"blindpost/shared/gateway"
)

// pipeSocket is the WebSocket of a pipe. Its frames do not go through coder/websocket, which
// ends a connection when a pong or a close frame cannot be written within 5 s, or a close is not
// answered within 5 s. Under backpressure each of these can take minutes.
type pipeSocket struct {
	transport io.ReadWriteCloser
	receipts  bool // the relay supports receipts, which count the messages received; see package pipereceipt
	made      time.Time
	lastRead  atomic.Int64 // when the last frame arrived, as a duration since made
	flushed   atomic.Bool  // the ping of flush was answered

	// Owned by the one reader.
	in      *bufio.Reader
	message bytes.Buffer

	// writing is a lock that is held while a frame is written. It guards out and closeSent.
	writing   chan struct{}
	out       bytes.Buffer
	closeSent bool

	mu      sync.Mutex
	pongs   [2]*string // payloads that wait to be written: the latest answer and the latest receipt
	ponging bool       // a goroutine writes them
}

// The indexes of pipeSocket.pongs.
const (
	pongAnswer = iota
	pongReceipt
)

// dialPipeSocket lets coder/websocket make and check the upgrade, and keeps the transport for itself.
func dialPipeSocket(ctx context.Context, target string, o DialOptions) (*pipeSocket, error) {
	client := o.client()
	up := &pipeUpgrade{RoundTripper: cmp.Or(client.Transport, http.DefaultTransport)}
	client.Transport = up
	unused, err := dialWebSocket(ctx, target, DialOptions{HTTPClient: client, Header: o.Header}, websocket.DialOptions{})
	if err != nil {
		if up.transport != nil {
			_ = up.transport.Close()
		}
		return nil, err
	}
	_ = unused.CloseNow()
	return &pipeSocket{
		transport: up.transport, receipts: up.receipts,
		made: time.Now(), in: bufio.NewReader(up.transport), writing: make(chan struct{}, 1),
	}, nil
}

// pipeUpgrade negotiates receipts, and takes the transport out of the response to an upgrade.
type pipeUpgrade struct {
	http.RoundTripper
	transport io.ReadWriteCloser
	receipts  bool
}

// RoundTrip implements http.RoundTripper.
func (u *pipeUpgrade) RoundTrip(req *http.Request) (*http.Response, error) {
	req = req.Clone(req.Context())
	req.Header.Set(pipereceipt.Header, pipereceipt.Version)
	res, err := u.RoundTripper.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	if transport, ok := res.Body.(io.ReadWriteCloser); ok && res.StatusCode == http.StatusSwitchingProtocols {
		u.transport = transport
		u.receipts = res.Header.Get(pipereceipt.Header) == pipereceipt.Version
		res.Body = struct {
			io.ReadCloser
			io.Writer
		}{http.NoBody, io.Discard}
	}
	return res, nil
}

// abort closes the transport, which ends all reads and writes.
func (s *pipeSocket) abort() { _ = s.transport.Close() }

// idle returns how long the relay has been silent.
func (s *pipeSocket) idle() time.Duration {
	return time.Since(s.made) - time.Duration(s.lastRead.Load())
}

// errInMessage marks the end of a connection between two fragments of a message.
var errInMessage = errors.New("failed to read the rest of a message")

// read returns the next message, which is valid until the next call, and answers pings meanwhile.
// A close frame is a *CloseError. The error is never io.EOF.
func (s *pipeSocket) read() (message []byte, binary bool, err error) {
	s.message.Reset()
	for state := ws.StateClientSide; ; {
		h, err := s.readFrame(state)
		switch {
		case errors.Is(err, io.EOF):
			err = fmt.Errorf("failed to read frame: %w", io.ErrUnexpectedEOF)
		case err == nil && h.OpCode.IsControl():
			continue
		}
		switch {
		case err != nil && state.Fragmented():
			return nil, false, fmt.Errorf("%w: %w", errInMessage, err)
		case err != nil:
			return nil, false, err
		}
		binary = binary || h.OpCode == ws.OpBinary
		if h.Fin {
			return s.message.Bytes(), binary, nil
		}
		state = state.Set(ws.StateFragmented)
	}
}

// readFrame handles a control frame, or appends a data frame to the message.
func (s *pipeSocket) readFrame(state ws.State) (ws.Header, error) {
	h, err := ws.ReadHeader(s.in)
	if err != nil {
		return h, fmt.Errorf("failed to read frame: %w", err)
	}
	s.lastRead.Store(int64(time.Since(s.made)))
	if err := ws.CheckHeader(h, state); err != nil {
		return h, fmt.Errorf("%w: %w", ErrProtocol, err)
	}
	to := &s.message
	if h.OpCode.IsControl() {
		to = &bytes.Buffer{}
	}
	if h.Length > int64(pipeReadLimit-to.Len()) {
		return h, fmt.Errorf("%w: a message of more than %d bytes", ErrProtocol, pipeReadLimit)
	}
	if _, err := io.CopyN(to, s.in, h.Length); err != nil {
		return h, fmt.Errorf("failed to read frame: %w", err)
	}
	switch h.OpCode {
	case ws.OpPing:
		s.pong(pongAnswer, to.String())
	case ws.OpPong:
		if to.String() == flushPayload {
			s.flushed.Store(true)
		}
	case ws.OpClose:
		if to.Len() == 0 {
			return h, &CloseError{Code: gateway.CloseNoStatus}
		}
		code, reason := ws.ParseCloseFrameData(to.Bytes())
		return h, &CloseError{Code: gateway.CloseCode(code), Reason: reason}
	}
	return h, nil
}

// write sends one frame, and waits for as long as the transport does. Nothing follows a close frame.
func (s *pipeSocket) write(op ws.OpCode, payload []byte) error {
	s.writing <- struct{}{}
	defer func() { <-s.writing }()
	if s.closeSent {
		return net.ErrClosed
	}
	s.closeSent = op == ws.OpClose
	h := ws.Header{Fin: true, OpCode: op, Masked: true, Length: int64(len(payload))}
	_, _ = rand.Read(h.Mask[:]) // never fails
	s.out.Reset()
	_ = ws.WriteHeader(&s.out, h) // fails only with its writer
	s.out.Write(payload)
	frame := s.out.Bytes()
	ws.Cipher(frame[len(frame)-len(payload):], h.Mask, 0)
	_, err := s.transport.Write(frame)
	return err
}

const flushPayload = "flush"

// flush sends a ping whose pong shows that the relay has read everything before it. The published
// relay answers pings in order, but may drop the connection without answering a close frame.
func (s *pipeSocket) flush() { _ = s.write(ws.OpPing, []byte(flushPayload)) }

// writeClose sends a close frame, unless one was sent before. The reader notices any failure.
func (s *pipeSocket) writeClose(code gateway.CloseCode, received uint64) {
	var body []byte
	switch {
	case code == gateway.CloseNoStatus:
	case s.receipts:
		body = ws.NewCloseFrameBody(ws.StatusCode(code), pipereceipt.Format(received))
	default:
		body = ws.NewCloseFrameBody(ws.StatusCode(code), "")
	}
	_ = s.write(ws.OpClose, body)
}

// pong sends a pong in the background, so that reading goes on while writes are blocked. It replaces
// one of its kind that still waits.
func (s *pipeSocket) pong(kind int, payload string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pongs[kind] = &payload
	if !s.ponging {
		s.ponging = true
		go s.writePongs()
	}
}

// writePongs writes the pending pongs, and returns once it finds none.
func (s *pipeSocket) writePongs() {
	for more := true; more; {
		s.mu.Lock()
		pongs := s.pongs
		clear(s.pongs[:])
		more = pongs != s.pongs
		s.ponging = more
		s.mu.Unlock()
		for _, payload := range pongs {
			if payload != nil {
				_ = s.write(ws.OpPong, []byte(*payload)) // what has arrived can still be read
			}
		}
	}
}
