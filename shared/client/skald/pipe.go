package skald

import (
	"bytes"
	"cmp"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/ecdh"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gobwas/ws"

	"blindpost/internal/wire/pipewire"
)

// Labels and limits of pipes.
const (
	pipeSalt = "skald-pipe-v1"
	pipeInfo = "pipe-aes-256-gcm"

	pipeInitiator Direction = 3
	pipeResponder Direction = 4

	// pipeChunk is the largest part of a Write that is sealed at once; pipeReadLimit is the largest
	// message that a relay carries.
	pipeChunk     = 64 << 10
	pipeReadLimit = 1 << 20
)

// Pipe is a byte stream to a peer through the relay, sealed with a key of its own that both ends
// forget afterwards (AES-256-GCM, keys by X25519). One goroutine may read while another writes.
// Write blocks while the peer reads slowly.
//
// Closing either side ends both directions. The protocol does not seal the end of a stream: a relay
// can cut it at any place, and say that the peer has closed. The application's own protocol must
// therefore mark the end of its data.
//
// A relay ends a pipe that carries nothing for some time, 2 minutes in the published protocol, with
// a [CloseError]. There is no keep-alive: send something to keep a quiet pipe open.
type Pipe struct {
	peer   PublicKey
	socket *pipeSocket
	aead   cipher.AEAD
	aad    [KeySize]byte // the id of the pipe

	readBy  *deadline
	writeBy *deadline

	closeCalled atomic.Bool
	closed      chan struct{} // closed when closeErr is set
	closeErr    error

	writeMu  sync.Mutex
	out      Direction
	sent     uint64
	sealed   []byte
	writeErr error

	readMu  sync.Mutex
	readErr error

	// Owned by the goroutine that reads the socket.
	in          Direction
	opened      uint64
	lastReceipt time.Time

	changed chan struct{} // wakes Read
	ended   chan struct{} // closed when end is set

	mu        sync.Mutex
	unread    bytes.Buffer // decrypted, for Read
	received  uint64       // messages that went into unread
	receiving bool         // a goroutine reads the socket
	closing   bool         // by this end
	end       error        // why the connection has ended
}

var _ io.ReadWriteCloser = (*Pipe)(nil)

// openPipe derives the key of a pipe, and dials.
func (m *member) openPipe(ctx context.Context, peer PublicKey, id [KeySize]byte, private *ecdh.PrivateKey, handshake []byte, role Direction) (*Pipe, error) {
	public, err := ecdh.X25519().NewPublicKey(handshake)
	if err != nil {
		return nil, fmt.Errorf("failed to read the key of a pipe: %w", err)
	}
	secret, err := private.ECDH(public)
	if err != nil {
		return nil, fmt.Errorf("failed to agree on the key of a pipe: %w", err)
	}
	p := &Pipe{
		peer: peer, aad: id, readBy: newDeadline(), writeBy: newDeadline(),
		out: role, in: pipeInitiator + pipeResponder - role, lastReceipt: time.Now(),
		closed: make(chan struct{}), changed: make(chan struct{}, 1), ended: make(chan struct{}),
	}
	if p.aead, err = pipeCipher(secret); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, m.cfg.DialTimeout)
	defer cancel()
	if p.socket, err = m.dialPipe(ctx, peer, id); err != nil {
		return nil, fmt.Errorf("failed to open a pipe: %w", err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.receiveLocked()
	return p, nil
}

func pipeCipher(secret []byte) (cipher.AEAD, error) {
	key, err := derive(secret, pipeSalt, pipeInfo)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, fmt.Errorf("failed to make cipher: %w", err)
	}
	return cipher.NewGCM(block)
}

// dialPipe connects and answers the challenge. The relay does not confirm the answer, so a
// rejection shows up at the first read.
func (m *member) dialPipe(ctx context.Context, peer PublicKey, id [KeySize]byte) (*pipeSocket, error) {
	target, err := pipeEndpoint(m.role.relayURL())
	if err != nil {
		return nil, err
	}
	s, err := dialPipeSocket(ctx, target, m.cfg.Dial)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, s.abort)
	err = m.authPipe(s, peer, id)
	if !stop() || err != nil {
		s.abort()
		return nil, cmp.Or(ctx.Err(), err)
	}
	return s, nil
}

func (m *member) authPipe(s *pipeSocket, peer PublicKey, id [KeySize]byte) error {
	b, binary, err := s.read()
	if err != nil {
		return err
	}
	challenge, err := pipewire.Decode[pipewire.Challenge](b)
	if err != nil || !binary {
		return fmt.Errorf("%w: its first message is not a challenge", ErrProtocol)
	}
	signature, err := m.id.SignPipe(challenge.Nonce, id[:])
	if err != nil {
		return err
	}
	self := m.id.PublicKey()
	ns := m.role.namespace()
	auth, err := pipewire.Encode(pipewire.Auth{
		ConnectionID: id[:], PublicKey: self[:], Dest: pipewire.Hash(peer[:]), NamespaceID: ns[:],
		Signature: signature,
	})
	if err != nil {
		return err
	}
	return s.write(ws.OpBinary, auth)
}

// pipeEndpoint is where a relay serves pipes, beside its other endpoint.
func pipeEndpoint(relayURL string) (string, error) {
	u, err := parseRelayURL(relayURL)
	if err != nil {
		return "", err
	}
	u.Path = strings.TrimSuffix(strings.TrimSuffix(u.Path, "/"), DefaultPath) + pipewire.Path
	return u.String(), nil
}

// Peer returns the key of the other end.
func (p *Pipe) Peer() PublicKey { return p.peer }

// String hides the keys.
func (p *Pipe) String() string { return "pipe to " + p.peer.String() }

// Format implements fmt.Formatter, so that no verb shows the keys.
func (p *Pipe) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, p.String()) }

// Write implements io.Writer. Only [Pipe.Close] says whether the bytes have arrived.
func (p *Pipe) Write(b []byte) (n int, err error) {
	p.writeMu.Lock()
	defer p.writeMu.Unlock()
	if p.writeErr != nil || len(b) == 0 {
		return 0, p.writeErr
	}
	stop := context.AfterFunc(p.writeBy.ctx, p.socket.abort)
	defer stop()
	for n < len(b) {
		part := b[n:min(n+pipeChunk, len(b))]
		p.sent++
		nonce := Nonce(p.out, p.sent)
		p.sealed = p.aead.Seal(p.sealed[:0], nonce[:], part, p.aad[:])
		err := context.Cause(p.writeBy.ctx)
		if err == nil {
			err = p.socket.write(ws.OpBinary, p.sealed)
		} else {
			p.socket.abort()
		}
		if err != nil {
			p.writeErr = fmt.Errorf("failed to write to a pipe: %w", p.writeBy.cause(err))
			break
		}
		n += len(part)
	}
	return n, p.writeErr
}
