package rig

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"blindpost/internal/test/history"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/gateway"
	"blindpost/shared/relay"
)

// The relay delivers a mailbox in batches (a "drain"), and an acknowledgement starts the next batch. If the
// first post of that batch fails, the retry of the acknowledgement must continue the drain, because nothing
// else would while the connection lasts.
func TestResumedDrainThatFails(t *testing.T) {
	const week = 7 * 24 * time.Hour
	p := history.Plan{Seed: 1, House: history.Cloud, Protocol: history.Skald, Cap: 6, TTL: week, Idle: week, Theme: "a drain pauses after three", Steps: []history.Step{
		{At: time.Second, For: 10 * time.Second, Do: "sleep", Who: 2}, // phone 1
		{At: 5 * time.Second, Do: "burst", Who: 1},
	}}
	var failed atomic.Bool
	found := inBubble(t, p, func(o *relay.Options, _ func() *relay.Relay) {
		onPost(o, func(ctx context.Context, next gateway.Front, c gateway.Conn, m gateway.Message) (gateway.Outcome, error) {
			f := new(skaldpb.RelayFrame)
			if proto.Unmarshal(m.Data, f) == nil && f.GetMessage() != nil && f.GetDelivery().GetNumber() == 4 && !failed.Swap(true) {
				return 0, errors.New("internal server error")
			}
			return next.Post(ctx, c, m)
		})
	}).Check()
	if !failed.Load() || len(found) > 0 {
		t.Errorf("a post failed: %t, with the findings %v; want true and none", failed.Load(), found)
	}
}

// largeBacklog returns a plan in which an Agentknock device sleeps while 140 requests arrive.
func largeBacklog() history.Plan {
	const week = 7 * 24 * time.Hour
	return history.Plan{Seed: 1, House: history.Memory, Protocol: history.Agentknock, Cap: 6, TTL: week, Idle: week, Open: 256, Steps: []history.Step{
		{At: time.Second, For: 10 * time.Second, Do: "sleep"},
		{At: 2 * time.Second, Do: "burst"},
		{At: 3 * time.Second, Do: "burst"},
	}}
}

// The device responds to its backlog without waiting for answers. The acks and receipts fill its window again and
// again, and each time the backlog pauses for 10 s. The checker must accept that caught_up is late for this reason.
func TestBacklogThatFlowControlPauses(t *testing.T) {
	const excuse = "excused: backlog paused by flow control"
	h := inBubble(t, largeBacklog(), noMutation)
	if found := h.Check(); len(found) > 0 || h.Counts[excuse] == 0 {
		t.Errorf("the history has the findings %v, and %d times %q; want none, and that excuse", found, h.Counts[excuse], excuse)
	}
	original := history.NewPlan(1799044548244, history.Memory, history.Agentknock)
	if found := inBubble(t, original, noMutation).Check(); len(found) > 0 {
		t.Errorf("the history of SEED=%d has the findings %v, want none", original.Seed, found)
	}
}
