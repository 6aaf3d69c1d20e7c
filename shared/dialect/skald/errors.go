package skald

import "blindpost/shared/dialect/skald/skaldpb"

// This file has the error codes of the protocol, and the texts that several handlers send with them.

// Error codes of section 12.
const (
	codeChallengeTimeout = "challenge_timeout"
	codeInvalidSignature = "invalid_signature"
	codeUnauthorized     = "unauthorized"
	codeNotFound         = "not_found"
	codePairingClosed    = "pairing_closed"
	codeRateLimited      = "rate_limited"
	codePayloadTooLarge  = "payload_too_large"
	codeQueueFull        = "queue_full"
	codeBadRequest       = "bad_request"
)

// noRoomText is the error text for a peer that is refused because the database is full; see limit.Space.
const noRoomText = "the relay is out of storage space"

// suspendedText is the error text for the members of a suspended namespace. It is sent with
// rate_limited, so that they retry later.
const suspendedText = "the operator of the relay has suspended this namespace"

// notAdmittedText is the error text for an agent that the operator has not admitted. It is sent with
// rate_limited, so that the agent retries later.
const notAdmittedText = "the operator of the relay has not admitted this namespace yet"

// removedText takes the place of notAdmittedText for a namespace that has left the setting admitted. Our commands
// recognise both by the words "has not admitted".
const removedText = "the operator of the relay has removed this namespace from the setting admitted, and has not admitted it again"

// refusal is an error with which an Auth is refused. The caller sends it as an AuthError.
type refusal struct{ code, text string }

func (r *refusal) Error() string { return r.text }

// errorFrame makes the Error frame for an authenticated peer.
func errorFrame(code, message string) *skaldpb.RelayFrame {
	return &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_Error{Error: &skaldpb.Error{Code: code, Message: message}}}
}
