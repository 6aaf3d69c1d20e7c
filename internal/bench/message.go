package bench

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/gobwas/ws"
	"google.golang.org/protobuf/encoding/protowire"

	"blindpost/shared/client/skald"
)

// stampSize is the length in bytes of the stamp at the start of each fake ciphertext: a sequence
// number and the scheduled send time. The rest is random.
const stampSize = 16

// messageTemplate makes the messages of one sender to one recipient. They are encoded
// once; from one to the next only their numbers change.
type messageTemplate struct {
	frame      []byte // encoded
	nonce      []byte // nonce and ciphertext are slices of frame
	ciphertext []byte
	seq        uint64 // of the last message
}

// newMessageTemplate makes messages whose ciphertext has size bytes.
func newMessageTemplate(to skald.PublicKey, size int, live bool, d skald.Direction) (*messageTemplate, error) {
	if size < stampSize {
		return nil, fmt.Errorf("a message must have at least %d bytes", stampSize)
	}
	ciphertext := make([]byte, size)
	if _, err := rand.Read(ciphertext); err != nil {
		return nil, fmt.Errorf("failed to generate a message: %w", err)
	}
	frame, err := skald.EncodeMessage(to, skald.Sealed{Nonce: skald.Nonce(d, 0), Ciphertext: ciphertext}, live)
	if err != nil {
		return nil, err
	}
	m, ok := parseMessage(frame)
	if !ok {
		return nil, errors.New("failed to read back an encoded message")
	}
	return &messageTemplate{frame: frame, nonce: m.nonce, ciphertext: m.ciphertext}, nil
}

// append appends the next message, as a masked frame.
func (l *messageTemplate) append(dst []byte, due time.Duration) []byte {
	l.seq++
	binary.BigEndian.PutUint64(l.nonce[4:], l.seq)
	binary.BigEndian.PutUint64(l.ciphertext, l.seq)
	binary.BigEndian.PutUint64(l.ciphertext[8:], uint64(due))
	return appendFrame(dst, ws.OpBinary, l.frame)
}

// message is a Message frame, as far as we look into it.
type message struct {
	ciphertext, nonce, peer []byte
}

func (m message) seq() uint64        { return binary.BigEndian.Uint64(m.ciphertext) }
func (m message) due() time.Duration { return time.Duration(binary.BigEndian.Uint64(m.ciphertext[8:])) }

// Field numbers of the protocol.
const (
	fieldMessage    = 12
	fieldCiphertext = 1
	fieldNonce      = 2
	fieldPeer       = 3
)

// parseMessage reads a RelayFrame that carries a Message of ours, without
// allocating. It is false for every other frame.
func parseMessage(frame []byte) (m message, ok bool) {
	num, typ, n := protowire.ConsumeTag(frame)
	if n < 0 || num != fieldMessage || typ != protowire.BytesType {
		return m, false
	}
	b, k := protowire.ConsumeBytes(frame[n:])
	if k < 0 || n+k != len(frame) {
		return m, false
	}
	for len(b) > 0 {
		num, typ, n := protowire.ConsumeTag(b)
		if n < 0 {
			return m, false
		}
		b = b[n:]
		if typ != protowire.BytesType {
			n = protowire.ConsumeFieldValue(num, typ, b)
			if n < 0 {
				return m, false
			}
			b = b[n:]
			continue
		}
		v, n := protowire.ConsumeBytes(b)
		if n < 0 {
			return m, false
		}
		b = b[n:]
		switch num {
		case fieldCiphertext:
			m.ciphertext = v
		case fieldNonce:
			m.nonce = v
		case fieldPeer:
			m.peer = v
		}
	}
	return m, len(m.ciphertext) >= stampSize && len(m.nonce) == skald.NonceSize && len(m.peer) == skald.KeySize
}

// reader checks that the messages of one sender come complete and in order.
type reader struct {
	from skald.PublicKey
	size int
	seq  uint64 // of the last message
}

// take accepts the next message.
func (r *reader) take(m message) error {
	switch {
	case skald.PublicKey(m.peer) != r.from:
		return errors.New("a message names another sender")
	case len(m.ciphertext) != r.size:
		return fmt.Errorf("a message arrived with %d bytes instead of %d", len(m.ciphertext), r.size)
	case m.seq() != r.seq+1:
		return fmt.Errorf("message %d arrived after message %d", m.seq(), r.seq)
	case binary.BigEndian.Uint64(m.nonce[4:]) != m.seq():
		return fmt.Errorf("message %d arrived with another nonce", m.seq())
	}
	r.seq++
	return nil
}
