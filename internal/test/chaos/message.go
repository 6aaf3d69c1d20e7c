package chaos

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
)

// Message identifies the n-th message from one member to another.
type Message struct {
	From, To uint32
	N        uint32
	Live     bool
}

func (l Message) String() string {
	class := "stored"
	if l.Live {
		class = "live"
	}
	return fmt.Sprintf("%s message %d from %d to %d", class, l.N, l.From, l.To)
}

// A message's fake ciphertext begins with a canary, which is a random marker, and a header: sender,
// recipient, number, size and the live flag. The rest is derived from the header, so the recipient can
// detect any changed bit. The canary repeats every canaryEvery bytes, so a search of the logs finds
// any longer fragment.
const (
	canarySize     = 16
	canaryEvery    = 64
	headerSize     = 4 + 4 + 4 + 4 + 1
	minMessageSize = canarySize + headerSize + 8 // some of what follows from the header
	nonceSize      = 12
	nonceCanary    = 8
)

// payloadCodec generates and verifies the payloads of one run. Its canaries are unique to that run.
type payloadCodec struct {
	body  [canarySize]byte
	nonce [nonceCanary]byte
}

func newPayloadCodec() *payloadCodec {
	p := &payloadCodec{}
	_, _ = rand.Read(p.body[:]) // does not fail
	_, _ = rand.Read(p.nonce[:])
	return p
}

// encode makes ciphertext and nonce of a message; size is that of the ciphertext.
func (p *payloadCodec) encode(l Message, size int) (ciphertext, nonce []byte) {
	var header [headerSize]byte
	binary.BigEndian.PutUint32(header[0:], l.From)
	binary.BigEndian.PutUint32(header[4:], l.To)
	binary.BigEndian.PutUint32(header[8:], l.N)
	binary.BigEndian.PutUint32(header[12:], uint32(size))
	if l.Live {
		header[16] = 1
	}
	ciphertext = make([]byte, max(size, minMessageSize))
	seed := sha256.Sum256(append(p.body[:], header[:]...))
	_, _ = mathrand.NewChaCha8(seed).Read(ciphertext)
	for at := 0; at < len(ciphertext); at += canaryEvery {
		copy(ciphertext[at:], p.body[:])
	}
	copy(ciphertext[canarySize:], header[:])
	nonce = make([]byte, nonceSize)
	copy(nonce, p.nonce[:])
	binary.BigEndian.PutUint32(nonce[nonceCanary:], l.N)
	return ciphertext, nonce
}

// decode identifies a message, and checks that every byte is as it was sent.
func (p *payloadCodec) decode(ciphertext, nonce []byte) (Message, error) {
	if len(ciphertext) < minMessageSize || !bytes.HasPrefix(ciphertext, p.body[:]) {
		return Message{}, errors.New("the payload does not belong to this run")
	}
	header := ciphertext[canarySize:]
	l := Message{
		From: binary.BigEndian.Uint32(header[0:]),
		To:   binary.BigEndian.Uint32(header[4:]),
		N:    binary.BigEndian.Uint32(header[8:]),
		Live: header[16] == 1,
	}
	if size := binary.BigEndian.Uint32(header[12:]); int(size) != len(ciphertext) {
		return l, fmt.Errorf("%v has %d bytes instead of %d", l, len(ciphertext), size)
	}
	wantCiphertext, wantNonce := p.encode(l, len(ciphertext))
	if !bytes.Equal(ciphertext, wantCiphertext) {
		return l, fmt.Errorf("%v has another ciphertext than was sent", l)
	}
	if !bytes.Equal(nonce, wantNonce) {
		return l, fmt.Errorf("%v has another nonce than was sent", l)
	}
	return l, nil
}
