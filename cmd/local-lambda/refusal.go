package main

import (
	"cmp"
	"context"
	"slices"

	"blindpost/internal/test/emulator/inprocess"
	"blindpost/shared/client/skald"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/table"
)

// knownCodes are the only error codes that the trace prints, because a peer can put any text into a frame.
var knownCodes = []string{
	skald.CodeChallengeTimeout, skald.CodeInvalidSignature, skald.CodeUnauthorized, skald.CodeNotFound, skald.CodePairingClosed,
	skald.CodeRateLimited, skald.CodePayloadTooLarge, skald.CodeQueueFull, skald.CodeBadRequest,
}

const (
	unauthorized = "auth_error " + skald.CodeUnauthorized
	stillPairing = unauthorized + " (normal: the phone is waiting to be authorised)"
)

// withCode adds the code of an error frame to the name of its type.
func withCode(name string, frame *skaldpb.RelayFrame) string {
	code := cmp.Or(frame.GetAuthError().GetCode(), frame.GetError().GetCode())
	if !slices.Contains(knownCodes, code) {
		return name
	}
	return name + " " + code
}

// noteRead remembers the member that an invocation has read last. A phone's member item is read just before it is refused.
func (t *trace) noteRead(p *inprocess.Process, key table.Key) {
	if inprocess.KindOf(key) != "member" {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lastMember[p] = key
}

// addSent records a frame that was sent. Between its pairing and the user's confirmation a phone keeps trying to connect,
// and gets the same refusal as a revoked one. Only the state of its member item tells the two apart.
func (t *trace) addSent(ctx context.Context, p *inprocess.Process, frame string) {
	if frame == unauthorized && t.hasReadPendingMember(ctx, p) {
		frame = stillPairing
	}
	t.add(p, "sent", frame)
}

func (t *trace) hasReadPendingMember(ctx context.Context, p *inprocess.Process) bool {
	t.mu.Lock()
	key, hasRead := t.lastMember[p]
	t.mu.Unlock()
	if !hasRead {
		return false
	}
	member, err := t.table.Get(ctx, key)
	return err == nil && member.Attrs["st"].Str() == "pending"
}
