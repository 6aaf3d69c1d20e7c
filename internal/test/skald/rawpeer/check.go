package rawpeer

import (
	"errors"
	"fmt"
	"slices"

	"blindpost/shared/dialect/skald/skaldpb"
)

// errorCodes lists the codes of section 12 of the specification.
var errorCodes = []string{
	"challenge_timeout", "invalid_signature", "unauthorized", "not_found", "pairing_closed",
	"rate_limited", "payload_too_large", "queue_full", "bad_request",
}

// Check says what is wrong with a frame that a relay has sent, whatever the scenario: its type, the length
// of a field, or an error's code. It knows none of the extensions. The error reads as the end of a sentence about the frame.
func Check(f *skaldpb.RelayFrame) error {
	switch f := f.GetFrame().(type) {
	case nil:
		return errors.New("is empty")
	case *skaldpb.RelayFrame_Challenge:
		return checkSize(32, f.Challenge.GetNonce())
	case *skaldpb.RelayFrame_AuthOk:
		return checkSize(32, f.AuthOk.GetNamespaceId())
	case *skaldpb.RelayFrame_AuthError:
		return checkCode(f.AuthError.GetCode())
	case *skaldpb.RelayFrame_Error:
		return checkCode(f.Error.GetCode())
	case *skaldpb.RelayFrame_Message:
		return errors.Join(checkSize(32, f.Message.GetPeer()), checkSize(12, f.Message.GetNonce()))
	case *skaldpb.RelayFrame_PeerOffline:
		return checkSize(32, f.PeerOffline.GetPeer())
	case *skaldpb.RelayFrame_PresenceList:
		return checkSize(32, f.PresenceList.GetOnline()...)
	case *skaldpb.RelayFrame_PresenceEvent:
		if s := f.PresenceEvent.GetStatus(); s != skaldpb.Status_STATUS_ONLINE && s != skaldpb.Status_STATUS_OFFLINE {
			return errors.New("has no status")
		}
		return checkSize(32, f.PresenceEvent.GetPubkey())
	case *skaldpb.RelayFrame_ClientPaired:
		return checkSize(32, f.ClientPaired.GetClientEd25519Pub(), f.ClientPaired.GetClientX25519Pub())
	case *skaldpb.RelayFrame_AuthorizeOk, *skaldpb.RelayFrame_PairingReady, *skaldpb.RelayFrame_PairingStopOk:
		return nil
	}
	return errors.New("is of a type that a relay must not send")
}

func checkSize(size int, fields ...[]byte) error {
	for _, field := range fields {
		if len(field) != size {
			return fmt.Errorf("has a field of %d bytes that must have %d", len(field), size)
		}
	}
	return nil
}

func checkCode(code string) error {
	if !slices.Contains(errorCodes, code) {
		return errors.New("has a code that section 12 does not know")
	}
	return nil
}
