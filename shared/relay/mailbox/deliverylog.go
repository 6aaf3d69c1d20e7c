package mailbox

import (
	"context"
	"errors"

	"blindpost/shared/relay/core"
	"blindpost/shared/relay/quota"
	"blindpost/shared/relay/trail"
)

// This file writes to the delivery log (package trail), in which the operator can look up what became of a stored
// message. It also counts confirmed and dropped messages in the metrics.

// logEntry returns the delivery log's record of an event, such as trail.Posted, for a stored message.
func (m recipient) logEntry(e *entry, what string) trail.Entry {
	return trail.Entry{Group: m.Group, From: e.sender, To: m.Key, What: what, Seq: e.seq, Bytes: len(e.frame.Data)}
}

// logRefusal records in the delivery log why a message was refused. It ignores internal errors.
func (qs *queueStore) logRefusal(ctx context.Context, msg *Message, res core.Result, err error) {
	why := string(res)
	if over, ok := errors.AsType[*quota.Error](err); ok {
		why = over.Name
	}
	if why != "" {
		qs.deps.Trail.Add(ctx, trail.Entry{Group: msg.Sender.Group, From: msg.Sender.Member, To: msg.To, What: trail.Refused, Why: why, Bytes: len(msg.Frame.Data)})
	}
}

// logDropped counts n stored messages that a rule has dropped, and notes them in the delivery log.
func (qs *queueStore) logDropped(ctx context.Context, m *core.Member, rule string, n int) {
	qs.deps.Observer.Dropped(core.ClassStored, rule, n)
	t := trail.Entry{Group: m.Group, To: m.Key, What: trail.Dropped, Why: rule, Count: n}
	if rule == trail.Expired {
		t.What = trail.Expired
		t.Why = ""
	}
	if n > 0 {
		qs.deps.Trail.Add(ctx, t)
	}
}

// logRemoved counts the stored messages among deleted entries, and adds event to the delivery log for each.
func (qs *queueStore) logRemoved(ctx context.Context, event trail.Entry, marks []uint64) {
	stored := 0
	for _, mark := range marks {
		if isStoredMark(mark) {
			stored++
		}
	}
	if event.What == trail.Confirmed {
		qs.deps.Observer.Confirmed(stored)
	} else {
		qs.deps.Observer.Dropped(core.ClassStored, event.Why, stored)
	}
	for _, mark := range marks {
		if isStoredMark(mark) {
			event.Seq = markSeq(mark)
			qs.deps.Trail.Add(ctx, event)
		}
	}
}
