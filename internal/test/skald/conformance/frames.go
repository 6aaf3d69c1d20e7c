package conformance

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"blindpost/shared/dialect/skald/skaldpb"
)

// Frames that peers send.

func frameAuth(a *skaldpb.Auth) *skaldpb.RelayFrame {
	return &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_Auth{Auth: a}}
}

func frameAuthorize(keys ...[]byte) *skaldpb.RelayFrame {
	return &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_Authorize{Authorize: &skaldpb.Authorize{Clients: keys}}}
}

func framePairingStart(token []byte, ttl uint32) *skaldpb.RelayFrame {
	return &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_PairingStart{
		PairingStart: &skaldpb.PairingStart{PairingToken: token, Ttl: ttl}}}
}

func framePairingStop() *skaldpb.RelayFrame {
	return &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_PairingStop{PairingStop: &skaldpb.PairingStop{}}}
}

func framePresenceRequest() *skaldpb.RelayFrame {
	return &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_PresenceRequest{PresenceRequest: &skaldpb.PresenceRequest{}}}
}

// message is a message as its sender sees it, without the recipient. The label is the beginning of
// the ciphertext, so that a failing test can say which message it means; the rest is random.
type message struct {
	ciphertext []byte
	nonce      []byte
	live       bool
}

const labelLength = 16

// message returns a new stored message of 48 bytes with the given label.
func (r *relay) message(format string, args ...any) message {
	label := fmt.Sprintf("%-*.*s", labelLength, labelLength, fmt.Sprintf(format, args...))
	p := message{ciphertext: append([]byte(label), randomBytes(32)...), nonce: randomBytes(12)}
	r.secrets.Add("payload of "+label, p.ciphertext[labelLength:])
	r.secrets.Add("nonce of "+label, p.nonce)
	return p
}

// liveMessage is like message, but sets the live flag.
func (r *relay) liveMessage(format string, args ...any) message {
	p := r.message(format, args...)
	p.live = true
	return p
}

// messages returns n numbered stored messages.
func (r *relay) messages(n int) []message {
	ps := make([]message, n)
	for i := range ps {
		ps[i] = r.message("message %d", i)
	}
	return ps
}

// paddedTo returns m with a ciphertext so long that its frame to a peer has exactly size bytes.
func (m message) paddedTo(size int) message {
	probe := m
	probe.ciphertext = slices.Clone(m.ciphertext)
	// The length prefixes grow with the content, so approach the size in steps.
	for {
		missing := size - proto.Size(probe.to(make([]byte, 32)))
		switch {
		case missing == 0:
			return probe
		case missing < 0:
			panic("no frame of that size")
		}
		probe.ciphertext = append(probe.ciphertext, randomBytes(max(1, missing-8))...)
	}
}

// to returns the frame that carries m to a peer.
func (m message) to(key []byte) *skaldpb.RelayFrame {
	return &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_Message{Message: &skaldpb.Message{
		Ciphertext: m.ciphertext, Nonce: m.nonce, Peer: key, Live: m.live,
	}}}
}

// labelOf returns the label at the start of a ciphertext.
func labelOf(ciphertext []byte) string {
	if len(ciphertext) < labelLength {
		return "(no label)"
	}
	return string(ciphertext[:labelLength])
}

// relayOnly returns a plausible example of each frame that only the relay may send.
func relayOnly(id *identity) map[string]*skaldpb.RelayFrame {
	return map[string]*skaldpb.RelayFrame{
		"Challenge":     {Frame: &skaldpb.RelayFrame_Challenge{Challenge: &skaldpb.Challenge{Nonce: randomBytes(32)}}},
		"AuthOk":        {Frame: &skaldpb.RelayFrame_AuthOk{AuthOk: &skaldpb.AuthOk{NamespaceId: randomBytes(32)}}},
		"AuthError":     {Frame: &skaldpb.RelayFrame_AuthError{AuthError: &skaldpb.AuthError{Code: "unauthorized"}}},
		"AuthorizeOk":   {Frame: &skaldpb.RelayFrame_AuthorizeOk{AuthorizeOk: &skaldpb.AuthorizeOk{Authorized: 1}}},
		"PairingReady":  {Frame: &skaldpb.RelayFrame_PairingReady{PairingReady: &skaldpb.PairingReady{Ttl: 300}}},
		"PairingStopOk": {Frame: &skaldpb.RelayFrame_PairingStopOk{PairingStopOk: &skaldpb.PairingStopOk{}}},
		"ClientPaired": {Frame: &skaldpb.RelayFrame_ClientPaired{ClientPaired: &skaldpb.ClientPaired{
			ClientEd25519Pub: id.key, ClientX25519Pub: id.exchange, Platform: id.platform}}},
		"PeerOffline":  {Frame: &skaldpb.RelayFrame_PeerOffline{PeerOffline: &skaldpb.PeerOffline{Peer: id.key}}},
		"PresenceList": {Frame: &skaldpb.RelayFrame_PresenceList{PresenceList: &skaldpb.PresenceList{Online: [][]byte{id.key}}}},
		"PresenceEvent": {Frame: &skaldpb.RelayFrame_PresenceEvent{PresenceEvent: &skaldpb.PresenceEvent{
			Pubkey: id.key, Status: skaldpb.Status_STATUS_OFFLINE}}},
		"Error": {Frame: &skaldpb.RelayFrame_Error{Error: &skaldpb.Error{Code: "bad_request"}}},
	}
}

// codes lists the error codes of section 12.
var codes = []string{
	"challenge_timeout", "invalid_signature", "unauthorized", "not_found", "pairing_closed",
	"rate_limited", "payload_too_large", "queue_full", "bad_request",
}

// faultOf says what is wrong with a frame that the relay sent, whatever the
// scenario: fields of the wrong length, codes that do not exist, secrets in texts.
func (r *relay) faultOf(f *skaldpb.RelayFrame) string {
	if n := len(f.ProtoReflect().GetUnknown()); n > 0 {
		return fmt.Sprintf("carries %d bytes that the schema does not know", n)
	}
	wants := func(field []byte, n int) string {
		if len(field) != n {
			return fmt.Sprintf("has a field of %d bytes that must have %d", len(field), n)
		}
		return ""
	}
	switch f := f.GetFrame().(type) {
	case nil:
		return "is empty"
	case *skaldpb.RelayFrame_Challenge:
		return wants(f.Challenge.GetNonce(), 32)
	case *skaldpb.RelayFrame_AuthOk:
		return wants(f.AuthOk.GetNamespaceId(), 32)
	case *skaldpb.RelayFrame_AuthError:
		return r.faultOfError(f.AuthError.GetCode(), f.AuthError.GetMessage())
	case *skaldpb.RelayFrame_Error:
		return r.faultOfError(f.Error.GetCode(), f.Error.GetMessage())
	case *skaldpb.RelayFrame_Message:
		if fault := wants(f.Message.GetPeer(), 32); fault != "" {
			return fault
		}
		return wants(f.Message.GetNonce(), 12)
	case *skaldpb.RelayFrame_PeerOffline:
		return wants(f.PeerOffline.GetPeer(), 32)
	case *skaldpb.RelayFrame_PresenceList:
		for _, key := range f.PresenceList.GetOnline() {
			if fault := wants(key, 32); fault != "" {
				return fault
			}
		}
		return ""
	case *skaldpb.RelayFrame_PresenceEvent:
		if s := f.PresenceEvent.GetStatus(); s != skaldpb.Status_STATUS_ONLINE && s != skaldpb.Status_STATUS_OFFLINE {
			return "has no status"
		}
		return wants(f.PresenceEvent.GetPubkey(), 32)
	case *skaldpb.RelayFrame_ClientPaired:
		if fault := wants(f.ClientPaired.GetClientEd25519Pub(), 32); fault != "" {
			return fault
		}
		return wants(f.ClientPaired.GetClientX25519Pub(), 32)
	case *skaldpb.RelayFrame_AuthorizeOk, *skaldpb.RelayFrame_PairingReady, *skaldpb.RelayFrame_PairingStopOk:
		return ""
	}
	return "is of a type that a relay must not send"
}

func (r *relay) faultOfError(code, message string) string {
	if !slices.Contains(codes, code) {
		return "has a code that section 12 does not know"
	}
	if what := r.secrets.In([]byte(message)); what != "" {
		return "leaks " + what
	}
	return ""
}
