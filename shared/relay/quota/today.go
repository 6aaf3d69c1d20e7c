package quota

import (
	"context"

	"blindpost/shared/relay/core"
)

// This file shows the daily counts to the operator.

// Today is how much a group has sent today while it had a daily quota.
type Today struct {
	// Stored has all messages but the live ones of Skald.
	Stored Usage `json:"stored"`
	Live   Usage `json:"live"`
}

// Usage is one count of [Today].
type Usage struct {
	Messages int64 `json:"messages"`
	Bytes    int64 `json:"bytes"`
	// Spent says that the limit of messages is reached, or that the present limits have refused a message today.
	Spent bool `json:"spent"`
}

func (c count) usage(q core.Quota) Usage {
	hasRefused := c.refusedUnder != traffic{} && c.refusedUnder == limitsOf(q)
	isReached := q.Messages > 0 && c.all.messages >= q.Messages
	return Usage{Messages: c.all.messages, Bytes: c.all.bytes, Spent: isReached || hasRefused}
}

// Today reads the usage of a group with this quota. It caches nothing, so a poll of all groups evicts no unsaved count.
func (qs *Quotas) Today(ctx context.Context, q core.Quota) (Today, error) {
	now := qs.env.Now()
	t := qs.days.Get(q.Group)
	if !t.day.Equal(now.Truncate(day)) {
		t = tally{}
	}
	it, err := qs.readDay(ctx, q.Group, now)
	t.merge(it, now)
	return Today{Stored: t.stored.usage(q), Live: t.live.usage(q)}, err
}
