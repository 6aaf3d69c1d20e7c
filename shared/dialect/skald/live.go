package skald

import (
	"context"
	"encoding/hex"

	"google.golang.org/protobuf/encoding/protowire"

	"blindpost/shared/relay/core"
	"blindpost/shared/relay/mailbox"
)

// This file is the fast path for live messages. Decoding and encoding are a large share of their CPU time. Nearly all
// come in the encoding that we would write ourselves, so those are forwarded as they are, with the sender in place of
// the recipient. Any other frame is decoded, so that a sender cannot pass on extra fields.

// The tags of RelayFrame.message and of the fields of Message, and the whole of Message.live.
const (
	tagMessage    = 12<<3 | byte(protowire.BytesType)
	tagCiphertext = 1<<3 | byte(protowire.BytesType)
	tagNonce      = 2<<3 | byte(protowire.BytesType)
	tagPeer       = 3<<3 | byte(protowire.BytesType)
	liveIsTrue    = "\x20\x01"
)

// canonicalLive returns the peer within a frame that is exactly what encode makes of a well-formed
// live message: each field once, in order, with the shortest lengths, and nothing else. For any other
// frame it returns nil.
func canonicalLive(frame []byte) *[keySize]byte {
	message, after := cutField(frame, tagMessage)
	ciphertext, rest := cutField(message, tagCiphertext)
	nonce, rest := cutField(rest, tagNonce)
	peer, rest := cutField(rest, tagPeer)
	if len(after) != 0 || len(ciphertext) == 0 || len(nonce) != aeadNonceSize || len(peer) != keySize || string(rest) != liveIsTrue {
		return nil
	}
	return (*[keySize]byte)(peer)
}

// cutField splits off a first field of bytes with this tag and the shortest form of its length. It
// returns nothing if b begins otherwise.
func cutField(b []byte, tag byte) (value, rest []byte) {
	if len(b) == 0 || b[0] != tag {
		return nil, nil
	}
	value, n := protowire.ConsumeBytes(b[1:])
	if n != protowire.SizeBytes(len(value)) {
		return nil, nil
	}
	return value, b[1+n:]
}

// forward is the fast path of message, for a frame that canonicalLive has accepted. peer points into frame.
func (d *Dialect) forward(ctx context.Context, c *core.Conn, frame []byte, peer *[keySize]byte) (outcome, error) {
	msg := &mailbox.Message{Sender: c, Class: core.ClassLive, Frame: core.Frame{Data: frame}}
	if err := d.charge(ctx, c); err != nil {
		return d.outcomeOf(msg, err)
	}
	recipient := *peer
	defer func() { *peer = recipient }() // the front owns the frame, so restore it
	if _, err := hex.Decode(peer[:], append(make([]byte, 0, 2*keySize), c.Member...)); err != nil {
		return outcome{}, err
	}
	return d.deliver(ctx, msg, recipient)
}
