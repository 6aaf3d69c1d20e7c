package agentknock

import (
	"context"

	"blindpost/shared/relay/core"
	"blindpost/shared/relay/trail"
)

// This file tells the operator's delivery log (package trail) which messages a step has accepted or removed, and why.

// trace returns the delivery log entry for a message. It keeps the end of the id, because a ULID
// begins with a timestamp.
func (keys deviceKeys) trace(s scope, what, why string, size int) trail.Entry {
	t := trail.Entry{
		Group: keys.group(), From: s.Client, To: deviceMember, What: what, Why: why,
		ID: s.Request[max(len(s.Request)-6, 0):], Bytes: size,
	}
	for _, k := range kinds {
		if k == s.Kind {
			t.Kind = string(k) // use the constant, so that the entry does not keep the frame in memory
		}
	}
	if s.Kind == response {
		t.From, t.To = t.To, t.From
	}
	return t
}

// traceStep adds the messages that a step has ended or accepted to the delivery log.
func (st *store) traceStep(ctx context.Context, s *step) {
	for _, k := range kinds {
		if !s.isNew() && s.before.has(k) && !s.after.has(k) {
			what, why := s.removalReason(k)
			st.deps.Trail.Add(ctx, s.trace(s.after.scope(k), what, why, int(s.before.Sizes[k])))
		}
	}
	if s.storesMessage() {
		st.deps.Trail.Add(ctx, s.trace(s.after.scope(s.kind), trail.Accepted, "", len(s.payload)))
	}
}

// removalReason says, for the delivery log, why a step has removed the message of kind k.
func (s *step) removalReason(k kind) (what, why string) {
	switch {
	case s.after.of(k) == Delivered:
		return trail.Confirmed, ""
	case s.before.endedOnRead && s.before.indexed: // it ended before its deadline, because the client was revoked
		return trail.Dropped, string(core.PurgeRemoved)
	case s.before.endedOnRead:
		return trail.Expired, ""
	case s.after.Live(): // the client's completion has discarded a response that it had not acked
		return trail.Dropped, "completed"
	case s.isPairing():
		return trail.Dropped, "pairing_ended"
	}
	return trail.Dropped, string(core.PurgeOperator)
}
