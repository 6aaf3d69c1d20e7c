package conformance

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/vmihailenco/msgpack/v5"

	"blindpost/internal/test/skald/rawpeer"
)

// pipeSide is one connection to /v1/pipe, joined or not.
type pipeSide struct {
	t     *testing.T
	r     *relay
	conn  *websocket.Conn
	nonce []byte
	in    chan pipeEvent // what its reader has read
}

// pipeEvent is a message, or the end.
type pipeEvent struct {
	kind websocket.MessageType
	data []byte
	end  error
}

func (r *relay) tryDialPipe(t *testing.T) (*websocket.Conn, *http.Response, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	return websocket.Dial(ctx, r.pipeURL(), &websocket.DialOptions{HTTPClient: &http.Client{Transport: r.direct}})
}

// dialPipe connects and takes the challenge.
func (r *relay) dialPipe(t *testing.T) *pipeSide {
	t.Helper()
	conn, _, err := r.tryDialPipe(t)
	if err != nil {
		t.Fatalf("failed to dial: %v", err)
	}
	conn.SetReadLimit(-1)
	s := &pipeSide{t: t, r: r, conn: conn, in: make(chan pipeEvent, 64)}
	done := make(chan struct{})
	ctx := t.Context()
	go func() {
		defer close(done)
		for {
			kind, data, err := conn.Read(context.Background())
			select {
			case s.in <- pipeEvent{kind, data, err}:
			case <-ctx.Done():
				return
			}
			if err != nil {
				return
			}
		}
	}()
	t.Cleanup(func() {
		_ = conn.CloseNow()
		<-done
	})
	var challenge map[string][]byte
	if err := msgpack.Unmarshal(s.read(), &challenge); err != nil || len(challenge) != 1 || len(challenge["nonce"]) != 32 {
		t.Fatalf("the challenge is %v, %v, want only a nonce of 32 bytes", challenge, err)
	}
	s.nonce = challenge["nonce"]
	return s
}

// auth returns a valid answer to the challenge.
func (s *pipeSide) auth(ns, id []byte, self *rawpeer.Identity, peerKey []byte) map[string]any {
	return map[string]any{
		"connection_id": id, "pubkey": self.Pub, "dest": hashOf(peerKey), "namespace_id": ns,
		"signature": ed25519.Sign(self.Private, pipeText(s.nonce, id)),
	}
}

// side connects and answers the challenge. It does not wait for the outcome.
func (r *relay) side(t *testing.T, ns, id []byte, self *rawpeer.Identity, peerKey []byte) *pipeSide {
	t.Helper()
	s := r.dialPipe(t)
	s.write(s.auth(ns, id, self, peerKey))
	return s
}

// sideTo is like side, but sends dest as it is instead of its hash.
func (r *relay) sideTo(t *testing.T, ns, id []byte, self *rawpeer.Identity, dest []byte) *pipeSide {
	t.Helper()
	s := r.dialPipe(t)
	auth := s.auth(ns, id, self, dest)
	auth["dest"] = dest
	s.write(auth)
	return s
}

// pipe opens a pipe between the agent and a phone, and checks that it carries data.
func (r *relay) pipe(t *testing.T, h *namespace, ph *phone, id []byte) (agent, client *pipeSide) {
	t.Helper()
	agent = r.side(t, h.ns, id, h.agent, ph.Pub)
	client = r.side(t, h.ns, id, ph.Identity, h.agent.Pub)
	agent.send([]byte("hello"))
	client.want([]byte("hello"))
	return agent, client
}

func encodeMsgPack(v any) []byte {
	b, err := msgpack.Marshal(v)
	if err != nil {
		panic(err)
	}
	return b
}

func (s *pipeSide) write(v any) {
	s.t.Helper()
	s.send(encodeMsgPack(v))
}

func (s *pipeSide) send(b []byte) {
	s.t.Helper()
	if err := s.trySend(b); err != nil {
		s.t.Fatalf("failed to send: %v", err)
	}
}

func (s *pipeSide) trySend(b []byte) error {
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	return s.conn.Write(ctx, websocket.MessageBinary, b)
}

func (s *pipeSide) sendText(text string) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	if err := s.conn.Write(ctx, websocket.MessageText, []byte(text)); err != nil {
		s.t.Fatalf("failed to send: %v", err)
	}
}

func (s *pipeSide) next() pipeEvent {
	s.t.Helper()
	select {
	case e := <-s.in:
		return e
	case <-time.After(waitTimeout):
		s.t.Fatal("timed out waiting for a message on the pipe")
		return pipeEvent{}
	}
}

func (s *pipeSide) read() []byte {
	s.t.Helper()
	e := s.next()
	if e.end != nil || e.kind != websocket.MessageBinary {
		s.t.Fatalf("got %v, %v, want a binary message", e.kind, e.end)
	}
	return e.data
}

func (s *pipeSide) want(b []byte) {
	s.t.Helper()
	if got := s.read(); !bytes.Equal(got, b) {
		s.t.Fatalf("got %d bytes %.40q, want %d bytes %.40q", len(got), got, len(b), b)
	}
}

// wantEnd expects the connection to end before any further message, with code if the front has close codes.
func (s *pipeSide) wantEnd(code int) {
	s.t.Helper()
	e := s.next()
	var closed websocket.CloseError
	switch {
	case e.end == nil:
		s.t.Fatalf("got %d bytes, want the end", len(e.data))
	case s.r.CloseCodes && (!errors.As(e.end, &closed) || int(closed.Code) != code):
		s.t.Fatalf("ended with %v, want %d", e.end, code)
	}
}

// settle waits until the relay has handled what the side has sent so far: it answers a ping
// after that.
func (s *pipeSide) settle() {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	if err := s.conn.Ping(ctx); err != nil {
		s.t.Fatalf("no pong: %v", err)
	}
}

// close closes, and waits for the answer.
func (s *pipeSide) close() {
	s.t.Helper()
	if err := s.conn.Close(websocket.StatusNormalClosure, ""); err != nil {
		s.t.Errorf("failed to close: %v", err)
	}
}

func (s *pipeSide) abort() { _ = s.conn.CloseNow() }
