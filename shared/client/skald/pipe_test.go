package skald

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/ecdh"
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"

	"blindpost/internal/wire/pipewire"
)

func TestPipeEndpoint(t *testing.T) {
	for url, want := range map[string]string{
		"wss://r.example/v1/ws":        "wss://r.example/v1/pipe",
		"wss://r.example":              "wss://r.example/v1/pipe",
		"wss://r.example/":             "wss://r.example/v1/pipe",
		"wss://r.example:1/base/v1/ws": "wss://r.example:1/base/v1/pipe",
	} {
		if got, err := pipeEndpoint(url); got != want || err != nil {
			t.Errorf("pipeEndpoint(%s) = %s, %v, want %s", url, got, err, want)
		}
	}
	if _, err := pipeEndpoint("ws://r.example/v1/ws"); err == nil {
		t.Error("pipeEndpoint accepted a remote URL without TLS, want an error")
	}
}

// pipeToRelay opens a pipe (an encrypted byte stream) as the initiator, through a mock relay that runs the
// function relay. That function gets seal, which encrypts a message independently of the library. Direction 3 is
// from the initiator, and 4 from the responder.
func pipeToRelay(t *testing.T, relay func(ctx context.Context, ws *websocket.Conn, seal func(direction, counter byte, s string) []byte)) *Pipe {
	t.Helper()
	peerKey, err := ecdh.X25519().GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	own, err := ecdh.X25519().GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	agent, err := NewAgent(AgentConfig{URL: "ws://localhost", Store: &MemoryStore{}, OnEvent: func(context.Context, Event) {}})
	if err != nil {
		t.Fatal(err)
	}
	secret, err := peerKey.ECDH(own.PublicKey())
	if err != nil {
		t.Fatal(err)
	}
	key, _ := hkdf.Key(sha256.New, secret, []byte("skald-pipe-v1"), "pipe-aes-256-gcm", 32)
	block, _ := aes.NewCipher(key)
	gcm, _ := cipher.NewGCM(block)
	id := [KeySize]byte{1, 2, 3}
	seal := func(direction, counter byte, s string) []byte {
		return gcm.Seal(nil, []byte{0, 0, 0, direction, 0, 0, 0, 0, 0, 0, 0, counter}, []byte(s), id[:])
	}
	self := agent.Identity().PublicKey()
	peer := PublicKey{7}
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ws, err := websocket.Accept(w, r, nil)
		if err != nil || r.URL.Path != "/v1/pipe" {
			t.Errorf("upgrade at %s returned %v, want success at /v1/pipe", r.URL.Path, err)
			return
		}
		defer ws.CloseNow()
		nonce := make([]byte, KeySize)
		challenge, _ := pipewire.Encode(pipewire.Challenge{Nonce: nonce})
		_ = ws.Write(r.Context(), websocket.MessageBinary, challenge)
		_, b, err := ws.Read(r.Context())
		a, errAuth := pipewire.Decode[pipewire.Auth](b)
		hash := sha256.Sum256(peer[:])
		ns := agent.Identity().Namespace()
		text := "skald-pipe-auth-v1\x00" + string(nonce) + string(id[:])
		if err != nil || errAuth != nil || string(a.Dest) != string(hash[:]) || string(a.NamespaceID) != string(ns[:]) ||
			string(a.ConnectionID) != string(id[:]) || !ed25519.Verify(self[:], []byte(text), a.Signature) {
			t.Errorf("the Auth is wrong: %v, %v", err, errAuth)
		}
		relay(r.Context(), ws, seal)
	}))
	t.Cleanup(s.Close)
	agent.cfg.URL = strings.Replace(s.URL, "http", "ws", 1)
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	p, err := agent.openPipe(ctx, peer, id, own, peerKey.PublicKey().Bytes(), pipeInitiator)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = p.Close() })
	return p
}

func TestPipeSuite(t *testing.T) {
	p := pipeToRelay(t, func(ctx context.Context, ws *websocket.Conn, seal func(byte, byte, string) []byte) {
		_, b, _ := ws.Read(ctx)
		if string(b) != string(seal(3, 1, "hello")) {
			t.Error("Write sent an unexpected first message, want hello encrypted with direction 3 and counter 1")
		}
		_ = ws.Write(ctx, websocket.MessageBinary, seal(4, 1, "wor"))
		_ = ws.Write(ctx, websocket.MessageBinary, seal(4, 2, "ld"))
		_ = ws.Close(websocket.StatusNormalClosure, "")
	})
	if _, err := p.Write([]byte("hello")); err != nil {
		t.Error(err)
	}
	if got, err := io.ReadAll(p); string(got) != "world" || err != nil {
		t.Errorf("ReadAll = %q, %v, want world", got, err)
	}
}

// Any tampering with a pipe is detected, except for ending it early.
func TestPipeOfAMaliciousRelay(t *testing.T) {
	for name, change := range map[string]func(seal func(byte, byte, string) []byte) []byte{
		"repeats":        func(seal func(byte, byte, string) []byte) []byte { return seal(4, 1, "one") },
		"leaves one out": func(seal func(byte, byte, string) []byte) []byte { return seal(4, 3, "three") },
		"sends it back":  func(seal func(byte, byte, string) []byte) []byte { return seal(3, 2, "two") },
		"changes a bit":  func(seal func(byte, byte, string) []byte) []byte { b := seal(4, 2, "two"); b[0] ^= 1; return b },
		"cuts":           func(seal func(byte, byte, string) []byte) []byte { return seal(4, 2, "two")[:18] },
		"sends nothing":  func(func(byte, byte, string) []byte) []byte { return nil },
		"sends a challenge": func(func(byte, byte, string) []byte) []byte {
			b, _ := pipewire.Encode(pipewire.Challenge{Nonce: make([]byte, 32)})
			return b
		},
		"joins two messages": func(seal func(byte, byte, string) []byte) []byte {
			return append(seal(4, 2, "two"), seal(4, 3, "three")...)
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := pipeToRelay(t, func(ctx context.Context, ws *websocket.Conn, seal func(byte, byte, string) []byte) {
				_ = ws.Write(ctx, websocket.MessageBinary, seal(4, 1, "one"))
				_ = ws.Write(ctx, websocket.MessageBinary, change(seal))
				_, _, _ = ws.Read(ctx)
			})
			if got, err := io.ReadAll(p); string(got) != "one" || !errors.Is(err, ErrPipe) {
				t.Errorf("ReadAll = %q, %v, want one and ErrPipe", got, err)
			}
		})
	}
	broken := pipeToRelay(t, func(_ context.Context, ws *websocket.Conn, _ func(byte, byte, string) []byte) {
		_ = ws.Close(websocket.StatusPolicyViolation, "unauthorized")
	})
	var closed *CloseError
	if _, err := io.ReadAll(broken); !errors.As(err, &closed) {
		t.Errorf("ReadAll = %v, want a CloseError", err)
	}
}

// Only a peer that has closed by itself, after a whole message, makes a complete stream.
func TestPipeThatIsCutIsNotComplete(t *testing.T) {
	for name, end := range map[string]func(ctx context.Context, ws *websocket.Conn){
		"going away": func(_ context.Context, ws *websocket.Conn) {
			_ = ws.Close(websocket.StatusGoingAway, "the other side: revoked")
		},
		"without code": func(_ context.Context, ws *websocket.Conn) { _ = ws.Close(websocket.StatusNoStatusRcvd, "") },
		"broken":       func(_ context.Context, ws *websocket.Conn) { _ = ws.CloseNow() },
		"in a message": func(ctx context.Context, ws *websocket.Conn) {
			w, _ := ws.Writer(ctx, websocket.MessageBinary)
			_, _ = w.Write(make([]byte, 10_000)) // what fits is sent as a fragment
			_ = ws.Close(websocket.StatusNormalClosure, "")
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := pipeToRelay(t, func(ctx context.Context, ws *websocket.Conn, seal func(byte, byte, string) []byte) {
				_ = ws.Write(ctx, websocket.MessageBinary, seal(4, 1, "one"))
				end(ctx, ws)
			})
			if got, err := io.ReadAll(p); string(got) != "one" || err == nil || errors.Is(err, io.EOF) {
				t.Errorf("ReadAll = %q, %v, want one and an error other than EOF", got, err)
			}
		})
	}
}

// A deadline interrupts a Read and a Write that wait, and ends the pipe. The peer does not take
// that for an orderly end.
func TestPipeDeadlines(t *testing.T) {
	heard := make(chan error, 1)
	stuck := func(ctx context.Context, ws *websocket.Conn, _ func(byte, byte, string) []byte) {
		<-t.Context().Done() // reads nothing
	}
	reads := func(ctx context.Context, ws *websocket.Conn, _ func(byte, byte, string) []byte) {
		_, _, err := ws.Read(ctx)
		heard <- err
	}
	p := pipeToRelay(t, reads)
	done := make(chan error, 1)
	go func() {
		_, err := p.Read(make([]byte, 1))
		done <- err
	}()
	if err := p.SetReadDeadline(time.Now().Add(50 * time.Millisecond)); err != nil {
		t.Error(err)
	}
	if err := <-done; !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("Read = %v, want ErrDeadlineExceeded", err)
	}
	_ = p.Close()
	if err := <-heard; err == nil || websocket.CloseStatus(err) == websocket.StatusNormalClosure {
		t.Errorf("the relay's read returned %v, want an abnormal close", err)
	}

	p = pipeToRelay(t, stuck)
	if err := p.SetDeadline(time.Now().Add(50 * time.Millisecond)); err != nil {
		t.Error(err)
	}
	var err error
	for err == nil {
		_, err = p.Write(make([]byte, 1<<20))
	}
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("Write = %v, want ErrDeadlineExceeded", err)
	}
	if err := p.SetDeadline(time.Time{}); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("SetDeadline after the deadline = %v, want ErrDeadlineExceeded", err)
	}

	// A deadline that is cleared in time has no effect.
	p = pipeToRelay(t, reads)
	_ = p.SetDeadline(time.Now().Add(time.Hour))
	_ = p.SetDeadline(time.Time{})
	if _, err := p.Write([]byte("x")); err != nil {
		t.Error(err)
	}
	<-heard
}

// Close during a Write cuts the pipe at once: what is being written has not arrived.
func TestPipeCloseDuringAWrite(t *testing.T) {
	heard := make(chan error, 1)
	goOn := make(chan struct{})
	p := pipeToRelay(t, func(ctx context.Context, ws *websocket.Conn, _ func(byte, byte, string) []byte) {
		<-goOn
		ws.SetReadLimit(-1)
		for {
			if _, _, err := ws.Read(ctx); err != nil {
				heard <- err
				return
			}
		}
	})
	done := make(chan error, 1)
	go func() {
		_, err := p.Write(make([]byte, 64<<20)) // more than fits anywhere
		done <- err
	}()
	for p.writeMu.TryLock() { // until it writes
		p.writeMu.Unlock()
		runtime.Gosched()
	}
	start := time.Now()
	_ = p.Close()
	if d := time.Since(start); d > 2*time.Second {
		t.Errorf("Close took %v, want at most 2s", d)
	}
	if err := <-done; err == nil {
		t.Error("Write succeeded although Close interrupted it, want an error")
	}
	close(goOn)
	if err := <-heard; websocket.CloseStatus(err) == websocket.StatusNormalClosure {
		t.Errorf("the relay's read returned %v, want an abnormal close", err)
	}
	if _, err := p.Write([]byte("x")); err == nil {
		t.Error("Write after Close succeeded, want an error")
	}
}

// Queued invitations count towards the event queue's limit with their size in memory.
func TestPipeInvitesAreBounded(t *testing.T) {
	headers := make(map[string]string)
	for i := range 64 {
		headers[string(rune('0'+i))] = ""
	}
	id := make([]byte, KeySize)
	b, err := pipewire.Encode(pipewire.Signal{Invite: &pipewire.Invite{
		ConnectionID: id, Suite: pipewire.SuiteX25519Sealed, Handshake: id, Compress: []string{pipewire.CompressNone}, Headers: headers,
	}})
	if err != nil {
		t.Fatal(err)
	}
	q := &eventQueue{limit: 1 << 20}
	m := &member{}
	l := &link{q: q}
	before := heap()
	for !q.fullLocked() {
		if err := m.pipeSignal(l, PublicKey{}, b); err != nil {
			t.Fatal(err)
		}
	}
	if grown := heap() - before; grown > 2*queueBytes {
		t.Errorf("%d invites hold %d MiB, want at most twice queueBytes", len(q.items), grown>>20)
	}
	q.close()
}

// A Read that is blocked when this end closes does not return io.EOF.
func TestPipeCloseDuringARead(t *testing.T) {
	p := pipeToRelay(t, func(ctx context.Context, ws *websocket.Conn, _ func(byte, byte, string) []byte) {
		_, _, _ = ws.Read(ctx) // answers the close
	})
	done := make(chan error, 1)
	go func() {
		_, err := p.Read(make([]byte, 1))
		done <- err
	}()
	for p.readMu.TryLock() { // until it reads
		p.readMu.Unlock()
		runtime.Gosched()
	}
	_ = p.Close()
	if err := <-done; err == nil || errors.Is(err, io.EOF) {
		t.Errorf("Read = %v, want an error other than EOF", err)
	}
}
