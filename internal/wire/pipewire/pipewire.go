// Package pipewire has the messages of the Skald pipe, for the relay and for its clients:
// MsgPack maps with the names of the published protocol.
//
// The two ends first agree on a pipe with a [Signal]. Each then connects to the relay, gets a [Challenge] and
// answers with an [Auth]. pipewire.go has these messages, and bounds.go the limits that apply before decoding.
package pipewire

import (
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"github.com/vmihailenco/msgpack/v5"
)

// Path is the endpoint of pipes.
const Path = "/v1/pipe"

// authDomain separates these signatures from those of /v1/ws.
const authDomain = "skald-pipe-auth-v1"

// Size is the length of ids, keys, hashes and nonces in bytes.
const Size = 32

// The only suite and codec of version 1.
const (
	SuiteX25519Sealed = "x25519-sealed"
	CompressNone      = "none"
)

// Challenge is the first message on a connection, which the relay sends.
type Challenge struct {
	Nonce Bytes `msgpack:"nonce"`
}

// Auth is the answer of a peer.
type Auth struct {
	ConnectionID Bytes `msgpack:"connection_id"`
	PublicKey    Bytes `msgpack:"pubkey"`
	Dest         Bytes `msgpack:"dest"` // the hash of the other end's key
	NamespaceID  Bytes `msgpack:"namespace_id"`
	Signature    Bytes `msgpack:"signature"`
}

// Signal is what the ends tell each other beforehand, in a sealed live message. One of its
// fields is set.
type Signal struct {
	Invite *Invite `msgpack:"Invite,omitempty"`
	Accept *Accept `msgpack:"Accept,omitempty"`
	Reject *Reject `msgpack:"Reject,omitempty"`
}

// Invite asks for a pipe.
type Invite struct {
	ConnectionID Bytes             `msgpack:"connection_id"`
	Suite        string            `msgpack:"suite"`
	Handshake    Bytes             `msgpack:"handshake"` // the ephemeral X25519 key
	StreamType   string            `msgpack:"stream_type"`
	Compress     []string          `msgpack:"compress"`
	Headers      map[string]string `msgpack:"headers"`
}

// Accept accepts an Invite.
type Accept struct {
	ConnectionID Bytes  `msgpack:"connection_id"`
	Suite        string `msgpack:"suite"`
	Handshake    Bytes  `msgpack:"handshake"`
	Compress     string `msgpack:"compress"`
}

// Reject declines an Invite.
type Reject struct {
	ConnectionID Bytes  `msgpack:"connection_id"`
	Reason       string `msgpack:"reason"`
}

// Hash returns the value by which Auth.Dest identifies the owner of a public key.
func Hash(key []byte) []byte {
	h := sha256.Sum256(key)
	return h[:]
}

// AuthMessage is what a peer signs.
func AuthMessage(nonce, connectionID []byte) []byte {
	return slices.Concat([]byte(authDomain), []byte{0}, nonce, connectionID)
}

// ErrMalformed says that the input is not a message of the expected kind.
var ErrMalformed = errors.New("malformed pipe message")

// Decode reads a message, which must be all of b.
func Decode[M Challenge | Auth | Signal](b []byte) (M, error) {
	var m, none M
	if !bounded(b) || msgpack.Unmarshal(b, &m) != nil || !valid(m) {
		return none, ErrMalformed // the decoder's error may quote the input
	}
	return m, nil
}

// valid reports whether the fields of a message have the required lengths, and a Signal has exactly one of its own.
func valid(m any) bool {
	switch m := m.(type) {
	case Challenge:
		return len(m.Nonce) == Size
	case Auth:
		return len(m.ConnectionID) == Size && len(m.PublicKey) == Size && len(m.Dest) == Size &&
			len(m.NamespaceID) == Size && len(m.Signature) == ed25519.SignatureSize
	case Signal:
		switch i, a, r := m.Invite, m.Accept, m.Reject; {
		case i != nil && a == nil && r == nil:
			return len(i.ConnectionID) == Size && i.fits()
		case i == nil && a != nil && r == nil:
			return len(a.ConnectionID) == Size && len(a.Suite) <= maxText && len(a.Compress) <= maxText
		case i == nil && a == nil && r != nil:
			return len(r.ConnectionID) == Size && len(r.Reason) <= maxText
		}
	}
	return false
}

// ErrBounds says that the other end would reject a message.
var ErrBounds = errors.New("a pipe message exceeds its limits: 64 headers with 8 KiB, 1 KiB of any other text")

// Encode writes a message.
func Encode[M Challenge | Auth | Signal](m M) ([]byte, error) {
	if !valid(m) {
		return nil, ErrBounds
	}
	if s, ok := any(m).(Signal); ok && s.Invite != nil && s.Invite.Headers == nil {
		invite := *s.Invite
		invite.Headers = map[string]string{} // the published clients reject nil
		s.Invite = &invite
		m = any(s).(M)
	}
	b, err := msgpack.Marshal(&m)
	if err != nil {
		return nil, fmt.Errorf("failed to encode a pipe message: %w", err)
	}
	return b, nil
}

// Bytes is written as binary. The published relay and agent write an array of numbers
// instead, which is read as well.
type Bytes []byte

var (
	_ msgpack.CustomDecoder = (*Bytes)(nil)
	_ msgpack.CustomEncoder = Bytes(nil)
)

// maxBytes limits the length of decoded Bytes, because a header may announce more data than follows.
const maxBytes = ed25519.SignatureSize

// EncodeMsgpack implements msgpack.CustomEncoder.
func (b Bytes) EncodeMsgpack(e *msgpack.Encoder) error { return e.EncodeBytes(b) }

// DecodeMsgpack implements msgpack.CustomDecoder.
func (b *Bytes) DecodeMsgpack(d *msgpack.Decoder) error {
	c, err := d.PeekCode()
	if err != nil {
		return err
	}
	array := isArray(c)
	length := d.DecodeBytesLen
	if array {
		length = d.DecodeArrayLen
	}
	n, err := length()
	if err != nil || n < 0 || n > maxBytes {
		return ErrMalformed
	}
	*b = make(Bytes, n)
	if !array {
		return d.ReadFull(*b)
	}
	for i := range *b {
		v, err := d.DecodeUint64()
		if err != nil || v > 0xff {
			return ErrMalformed
		}
		(*b)[i] = byte(v)
	}
	return nil
}
