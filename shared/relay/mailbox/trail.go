package mailbox

import (
	"context"
	"errors"

	"blindpost/shared/gateway"
	"blindpost/shared/internal/core"
	"blindpost/shared/internal/quota"
	"blindpost/shared/internal/trail"
)

// trace is the entry of the trail for a stored frame.
func (m box) trace(e *entry, what string) trail.Entry {
	return trail.Entry{Group: m.Group, From: e.sender, To: m.Key, What: what, Seq: e.seq, Bytes: len(e.frame.Data)}
}

// postFromLane posts an entry to the connection of its member.
func (ls *laneStore) postFromLane(ctx context.Context, m box, e *entry) (gateway.Outcome, error) {
	if e.stored() {
		return ls.core.Trail.Post(ctx, m.Conn, e.frame.Message(e.mark()), m.trace(e, trail.Posted))
	}
	return ls.core.Front.Post(ctx, m.Conn, e.frame.Message(e.mark()))
}

// traceRefusal notes why a letter was not stored. A fault is no refusal.
func (ls *laneStore) traceRefusal(ctx context.Context, l *Letter, res core.Result, err error) {
	why := string(res)
	if over, ok := errors.AsType[*quota.Error](err); ok {
		why = over.Name
	}
	if why != "" {
		ls.core.Trail.Add(ctx, trail.Entry{Group: l.Sender.Group, From: l.Sender.Member, To: l.To, What: trail.Refused, Why: why, Bytes: len(l.Frame.Data)})
	}
}

// dropped counts stored frames that a rule has dropped, and notes them in the trail.
func (ls *laneStore) dropped(ctx context.Context, m *core.Member, rule string, n int) {
	ls.core.Observer.Dropped(core.ClassStored, rule, n)
	t := trail.Entry{Group: m.Group, To: m.Key, What: trail.Dropped, Why: rule, Count: n}
	if rule == trail.Expired {
		t.What, t.Why = trail.Expired, ""
	}
	if n > 0 {
		ls.core.Trail.Add(ctx, t)
	}
}
