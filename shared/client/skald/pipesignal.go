package skald

import (
	"context"
	"crypto/ecdh"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"blindpost/internal/wire/pipewire"
)

// A [Pipe] is an encrypted byte stream between two peers through the relay. This file negotiates one with signals:
// ordinary encrypted messages that carry the invitation, and then its acceptance or rejection.

// inviteSize estimates the memory of a PipeInvited without its stream type and headers.
const inviteSize = 512

// pipeWait is how long the peer may take to answer, as in the published clients.
const pipeWait = 30 * time.Second

// pipeInvite waits for the answer of the peer that it was sent to.
type pipeInvite struct {
	to     PublicKey
	answer chan pipewire.Signal // has room for one
}

// OpenPipe asks a peer for a pipe and, when the peer has accepted, opens it. The relay never
// sees what it is for. [ErrPipeRejected] says that the peer does not want it, and repeats its
// reason, quoted. A peer of this package takes 64 headers with 8 KiB; more is [ErrTooLarge].
func (m *member) OpenPipe(ctx context.Context, to PublicKey, streamType string, headers map[string]string) (*Pipe, error) {
	private, err := m.pipeKey()
	if err != nil {
		return nil, err
	}
	var id [KeySize]byte
	if _, err := io.ReadFull(m.rand, id[:]); err != nil {
		return nil, fmt.Errorf("failed to generate the id of a pipe: %w", err)
	}
	invite := &pipeInvite{to: to, answer: make(chan pipewire.Signal, 1)}
	m.setInvite(id, invite)
	defer m.setInvite(id, nil)
	err = m.sendSignal(ctx, to, pipewire.Signal{Invite: &pipewire.Invite{
		ConnectionID: id[:], Suite: pipewire.SuiteX25519Sealed, Handshake: private.PublicKey().Bytes(),
		StreamType: streamType, Compress: []string{pipewire.CompressNone}, Headers: headers,
	}})
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, pipeWait)
	defer cancel()
	select {
	case s := <-invite.answer:
		switch {
		case s.Accept == nil:
			return nil, fmt.Errorf("%w: %.200q", ErrPipeRejected, s.Reject.Reason)
		case s.Accept.Suite != pipewire.SuiteX25519Sealed || s.Accept.Compress != pipewire.CompressNone:
			return nil, fmt.Errorf("%w: with another suite or codec than it was offered", ErrPipeRejected)
		}
		return m.openPipe(ctx, to, id, private, s.Accept.Handshake, pipeInitiator)
	case <-ctx.Done():
		return nil, fmt.Errorf("failed to wait for the answer to a pipe: %w", context.Cause(ctx))
	}
}

// AcceptPipe agrees to a pipe, and opens it. After half a minute the peer does not wait any
// more: then the error is [ErrStale].
func (m *member) AcceptPipe(ctx context.Context, e PipeInvited) (*Pipe, error) {
	if time.Since(e.at) > pipeWait {
		return nil, fmt.Errorf("failed to accept a pipe: %w", ErrStale)
	}
	private, err := m.pipeKey()
	if err != nil {
		return nil, err
	}
	err = m.sendSignal(ctx, e.From, pipewire.Signal{Accept: &pipewire.Accept{
		ConnectionID: e.id[:], Suite: pipewire.SuiteX25519Sealed, Handshake: private.PublicKey().Bytes(), Compress: pipewire.CompressNone,
	}})
	if err != nil {
		return nil, err
	}
	return m.openPipe(ctx, e.From, e.id, private, e.handshake[:], pipeResponder)
}

// RejectPipe declines a pipe. The peer is told the reason.
func (m *member) RejectPipe(ctx context.Context, e PipeInvited, reason string) error {
	return m.sendSignal(ctx, e.From, pipewire.Signal{Reject: &pipewire.Reject{ConnectionID: e.id[:], Reason: reason}})
}

// pipeKey draws the key of one end of one pipe.
func (m *member) pipeKey() (*ecdh.PrivateKey, error) {
	var scalar [KeySize]byte
	if _, err := io.ReadFull(m.rand, scalar[:]); err != nil {
		return nil, fmt.Errorf("failed to generate the key of a pipe: %w", err)
	}
	return ecdh.X25519().NewPrivateKey(scalar[:])
}

// setInvite registers an invitation that awaits its answer, or removes it if i is nil.
func (m *member) setInvite(id [KeySize]byte, i *pipeInvite) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if i == nil {
		delete(m.invites, id)
	} else {
		m.invites[id] = i
	}
}

// sendSignal encrypts and sends a signal: an invitation to a pipe, or its acceptance or rejection. The relay does
// not store it for an offline peer, because a late signal is useless.
func (m *member) sendSignal(ctx context.Context, to PublicKey, s pipewire.Signal) error {
	b, err := pipewire.Encode(s)
	if errors.Is(err, pipewire.ErrBounds) {
		return fmt.Errorf("%w: %w", ErrTooLarge, err)
	}
	if err != nil {
		return err
	}
	return m.sendFramed(ctx, to, slices.Concat([]byte{framingPipe, compressionNone}, b), true, nil)
}

func isPipeSignal(framed []byte) bool {
	return len(framed) >= framingHeader && framed[0] == framingPipe && framed[1] == compressionNone
}

// pipeSignal handles a signal from a peer. An unsupported invitation is dropped without an answer,
// because it may come from a later version.
func (m *member) pipeSignal(l *link, from PublicKey, b []byte) error {
	s, err := pipewire.Decode[pipewire.Signal](b)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrFraming, err)
	}
	if i := s.Invite; i != nil {
		if i.Suite != pipewire.SuiteX25519Sealed || !slices.Contains(i.Compress, pipewire.CompressNone) || len(i.Handshake) != KeySize {
			return fmt.Errorf("%w: a pipe with an unknown suite or codec", ErrFraming)
		}
		l.q.push(PipeInvited{
			From: from, StreamType: i.StreamType, Headers: i.Headers, at: time.Now(),
			id: [KeySize]byte(i.ConnectionID), handshake: [KeySize]byte(i.Handshake),
		}, inviteSize+i.Size())
		return nil
	}
	var id pipewire.Bytes
	if s.Accept != nil {
		id = s.Accept.ConnectionID
	} else {
		id = s.Reject.ConnectionID
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if i := m.invites[[KeySize]byte(id)]; i != nil && i.to == from {
		select {
		case i.answer <- s:
		default: // the first answer counts
		}
	}
	return nil
}
