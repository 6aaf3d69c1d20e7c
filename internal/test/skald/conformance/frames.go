package conformance

import (
	"cmp"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"blindpost/internal/test/skald/rawpeer"
	"blindpost/shared/dialect/skald/skaldpb"
)

// A label is the beginning of a ciphertext, so that a failing test can say which message it means. The rest is random.
const labelLength = 16

// message returns a new stored message of 48 bytes with the given label.
func (r *relay) message(format string, args ...any) rawpeer.Content {
	label := fmt.Sprintf("%-*.*s", labelLength, labelLength, fmt.Sprintf(format, args...))
	p := rawpeer.Content{Ciphertext: append([]byte(label), rawpeer.Random(32)...), Nonce: rawpeer.Random(12)}
	r.secrets.Add("payload of "+label, p.Ciphertext[labelLength:])
	r.secrets.Add("nonce of "+label, p.Nonce)
	return p
}

// liveMessage is like message, but sets the live flag.
func (r *relay) liveMessage(format string, args ...any) rawpeer.Content {
	p := r.message(format, args...)
	p.Live = true
	return p
}

// messages returns n numbered stored messages.
func (r *relay) messages(n int) []rawpeer.Content {
	ps := make([]rawpeer.Content, n)
	for i := range ps {
		ps[i] = r.message("message %d", i)
	}
	return ps
}

// paddedTo returns m with a ciphertext so long that its frame to a peer has exactly size bytes.
func paddedTo(size int, m rawpeer.Content) rawpeer.Content {
	probe := m
	probe.Ciphertext = slices.Clone(m.Ciphertext)
	// The length prefixes grow with the content, so approach the size in steps.
	for {
		missing := size - proto.Size(probe.To(make([]byte, 32)))
		switch {
		case missing == 0:
			return probe
		case missing < 0:
			panic("no frame of that size")
		}
		probe.Ciphertext = append(probe.Ciphertext, rawpeer.Random(max(1, missing-8))...)
	}
}

// labelOf returns the label at the start of a ciphertext.
func labelOf(ciphertext []byte) string {
	if len(ciphertext) < labelLength {
		return "(no label)"
	}
	return string(ciphertext[:labelLength])
}

// relayOnly returns a plausible example of each frame that only the relay may send.
func relayOnly(id *rawpeer.Identity) map[string]*skaldpb.RelayFrame {
	return map[string]*skaldpb.RelayFrame{
		"Challenge":     {Frame: &skaldpb.RelayFrame_Challenge{Challenge: &skaldpb.Challenge{Nonce: rawpeer.Random(32)}}},
		"AuthOk":        {Frame: &skaldpb.RelayFrame_AuthOk{AuthOk: &skaldpb.AuthOk{NamespaceId: rawpeer.Random(32)}}},
		"AuthError":     {Frame: &skaldpb.RelayFrame_AuthError{AuthError: &skaldpb.AuthError{Code: "unauthorized"}}},
		"AuthorizeOk":   {Frame: &skaldpb.RelayFrame_AuthorizeOk{AuthorizeOk: &skaldpb.AuthorizeOk{Authorized: 1}}},
		"PairingReady":  {Frame: &skaldpb.RelayFrame_PairingReady{PairingReady: &skaldpb.PairingReady{Ttl: 300}}},
		"PairingStopOk": {Frame: &skaldpb.RelayFrame_PairingStopOk{PairingStopOk: &skaldpb.PairingStopOk{}}},
		"ClientPaired": {Frame: &skaldpb.RelayFrame_ClientPaired{ClientPaired: &skaldpb.ClientPaired{
			ClientEd25519Pub: id.Pub, ClientX25519Pub: id.Exchange, Platform: id.Platform}}},
		"PeerOffline":  {Frame: &skaldpb.RelayFrame_PeerOffline{PeerOffline: &skaldpb.PeerOffline{Peer: id.Pub}}},
		"PresenceList": {Frame: &skaldpb.RelayFrame_PresenceList{PresenceList: &skaldpb.PresenceList{Online: [][]byte{id.Pub}}}},
		"PresenceEvent": {Frame: &skaldpb.RelayFrame_PresenceEvent{PresenceEvent: &skaldpb.PresenceEvent{
			Pubkey: id.Pub, Status: skaldpb.Status_STATUS_OFFLINE}}},
		"Error": {Frame: &skaldpb.RelayFrame_Error{Error: &skaldpb.Error{Code: "bad_request"}}},
	}
}

// faultOf says what is wrong with a frame that the relay sent, whatever the
// scenario: fields of the wrong length, codes that do not exist, secrets in texts.
func (r *relay) faultOf(f *skaldpb.RelayFrame) string {
	if n := len(f.ProtoReflect().GetUnknown()); n > 0 {
		return fmt.Sprintf("carries %d bytes that the schema does not know", n)
	}
	if err := rawpeer.Check(f); err != nil {
		return err.Error()
	}
	if text := cmp.Or(f.GetAuthError().GetMessage(), f.GetError().GetMessage()); text != "" {
		if what := r.secrets.In([]byte(text)); what != "" {
			return "leaks " + what
		}
	}
	return ""
}
