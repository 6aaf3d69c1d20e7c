package skald

import "context"

// PairingRequest is a client that wants to be authorised.
type PairingRequest struct {
	Peer Peer
	// Fingerprint is what the client shows if the relay has reported its true keys. Comparing the
	// two is the only protection against a relay that substitutes its own keys.
	Fingerprint Fingerprint
	// Expected says that this agent had a pairing window open for it. If not, the relay
	// reports a known client again, or is dishonest.
	Expected bool
	// Former is the client's status before the report; empty for one that is new. A client that
	// was denied or revoked keeps that here until the next decision, however often it is reported.
	Former Status
}

// Decision is a policy's answer: Ask, Deny, AllowUncompared, or what [Allow] returns.
type Decision struct {
	verdict verdict
	seen    Fingerprint
}

type verdict int

const (
	ask verdict = iota
	deny
	allow
	allowUncompared
)

// Decisions that need no fingerprint.
var (
	// Ask leaves the client pending, for Approve or Reject.
	Ask = Decision{verdict: ask}
	// Deny turns the client away.
	Deny = Decision{verdict: deny}
	// AllowUncompared allows the client with whatever keys the relay has reported: see
	// [TrustRelay].
	AllowUncompared = Decision{verdict: allowUncompared}
)

// Allow authorises the client if seen, the fingerprint that the client itself shows, is
// that of the request.
func Allow(seen Fingerprint) Decision { return Decision{verdict: allow, seen: seen} }

// Policy decides about a client. It runs in its own goroutine and may take long, for
// instance to ask a human; ctx ends with Run. A relay reports a pending client again after
// each reconnect.
type Policy func(ctx context.Context, r PairingRequest) Decision

// TrustRelay allows the client of a pairing window without a comparison, and asks about any other
// and about one that was denied or revoked before. It trusts the relay: a dishonest relay can use
// the window for its own client, or eavesdrop by substituting its own exchange key.
func TrustRelay(_ context.Context, r PairingRequest) Decision {
	if r.Expected && r.Former != StatusDenied && r.Former != StatusRevoked {
		return AllowUncompared
	}
	return Ask
}
