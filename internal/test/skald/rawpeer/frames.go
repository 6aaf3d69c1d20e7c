package rawpeer

import (
	"cmp"
	"fmt"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	"blindpost/shared/dialect/skald/skaldpb"
)

// Auth returns the frame of an Auth as it is. [Identity.Answer] also signs it.
func Auth(a *skaldpb.Auth) *skaldpb.RelayFrame {
	return &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_Auth{Auth: a}}
}

// Authorize returns the agent's list of authorised clients.
func Authorize(keys ...[]byte) *skaldpb.RelayFrame {
	return &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_Authorize{Authorize: &skaldpb.Authorize{Clients: keys}}}
}

// PairingStart returns the frame that opens a pairing window for ttl seconds. With 0 the relay chooses.
func PairingStart(token []byte, ttl uint32) *skaldpb.RelayFrame {
	return &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_PairingStart{
		PairingStart: &skaldpb.PairingStart{PairingToken: token, Ttl: ttl}}}
}

// PairingStop returns the frame that closes the pairing window.
func PairingStop() *skaldpb.RelayFrame {
	return &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_PairingStop{PairingStop: &skaldpb.PairingStop{}}}
}

// PresenceRequest returns the frame that asks who is online.
func PresenceRequest() *skaldpb.RelayFrame {
	return &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_PresenceRequest{PresenceRequest: &skaldpb.PresenceRequest{}}}
}

// Content is a message without its recipient.
type Content struct {
	Ciphertext []byte
	Nonce      []byte
	Live       bool
}

// To returns the frame that carries c to the peer with a public key.
func (c Content) To(key []byte) *skaldpb.RelayFrame {
	return &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_Message{Message: &skaldpb.Message{
		Ciphertext: c.Ciphertext, Nonce: c.Nonce, Peer: key, Live: c.Live,
	}}}
}

// Message returns a message with a fixed nonce, for the peer with a public key.
func Message(to, ciphertext []byte, live bool) *skaldpb.RelayFrame {
	return Content{Ciphertext: ciphertext, Nonce: []byte("twelve bytes"), Live: live}.To(to)
}

// Marshal encodes a frame. It panics if the frame has a string that is not UTF-8.
func Marshal(f *skaldpb.RelayFrame) []byte {
	b, err := proto.Marshal(f)
	if err != nil {
		panic(fmt.Errorf("failed to encode a frame: %w", err))
	}
	return b
}

// Describe prints a frame for a failure message, shortened.
func Describe(f *skaldpb.RelayFrame) string {
	s := prototext.MarshalOptions{}.Format(f)
	if len(s) > 300 {
		s = s[:300] + "..."
	}
	return cmp.Or(s, "(empty frame)")
}
