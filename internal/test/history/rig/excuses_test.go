package rig

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"blindpost/internal/test/history"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/gateway"
	"blindpost/shared/relay"
)

// A relay loses one message, delivers younger ones, and then the phone is revoked. The revocation cannot have
// dropped that message. The checker must therefore report the loss.
func TestLaterRevocationExcusesNoLoss(t *testing.T) {
	p := history.Plan{Seed: 1, House: history.Memory, Protocol: history.Skald, Cap: 10, TTL: 7 * 24 * time.Hour, Idle: 7 * 24 * time.Hour, Steps: []history.Step{
		{At: time.Second, Do: "send", Who: 1, N: 2}, // three messages to phone 1
		{At: 5 * time.Second, Do: "revoke", Who: 0},
	}}
	if found := inBubble(t, p, noMutation).Check(); len(found) > 0 {
		t.Fatalf("Check without the lost message = %v, want no findings", found)
	}
	var lost atomic.Bool
	found := inBubble(t, p, func(o *relay.Options, _ func() *relay.Relay) {
		onPost(o, func(ctx context.Context, next gateway.Front, c gateway.Conn, m gateway.Message) (gateway.Outcome, error) {
			if f := new(skaldpb.RelayFrame); proto.Unmarshal(m.Data, f) == nil && f.GetMessage() != nil && !lost.Swap(true) {
				// A frame that the phone ignores takes its place, and confirms it.
				m.Data, _ = proto.Marshal(&skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_PeerOffline{PeerOffline: &skaldpb.PeerOffline{}}})
			}
			return next.Post(ctx, c, m)
		})
	}).Check()
	if len(found) == 0 || !strings.Contains(found[0].Text, "letter 0 (0 to 1) was accepted and has not arrived") {
		t.Errorf("Check = %v, want the loss of letter 0 as the first finding", found)
	}
}

// Flow control excuses a late caught_up, but not a missing one.
func TestPausedBacklogExcusesNoLostCaughtUp(t *testing.T) {
	var seen atomic.Int32
	found := inBubble(t, largeBacklog(), func(o *relay.Options, _ func() *relay.Relay) {
		onPost(o, func(ctx context.Context, next gateway.Front, c gateway.Conn, m gateway.Message) (gateway.Outcome, error) {
			isCaughtUp := strings.Contains(string(m.Data), `"caught_up"`)
			if isCaughtUp && seen.Add(1) == 2 { // the one after the backlog
				m.Data = []byte(`{"type":"push_registration","state":"registered"}`) // the device ignores it
			}
			return next.Post(ctx, c, m)
		})
	}).Check()
	if len(found) != 1 || !strings.Contains(found[0].Text, "device/2 gets no caught_up") {
		t.Errorf("Check = %v, want only the missing caught_up of device/2", found)
	}
}

// Each planted bug of flow control and draining is found in the very plan that needs the excuse.
func TestPausedBacklogExcusesNoPlantedBug(t *testing.T) {
	for name, want := range map[string]string{
		"no-pace":                "is sent more than its inbox holds",
		"pause-for-ever":         "gets no caught_up",
		"no-second-look":         "gets no caught_up",
		"no-drain":               "gets no caught_up",
		"drain-without-the-last": "is not finished",
	} {
		found := inBubble(t, largeBacklog(), plant(mutationNamed(history.Agentknock, name))).Check()
		if !slices.ContainsFunc(found, func(f history.Finding) bool { return strings.Contains(f.Text, want) }) {
			t.Errorf("Check with the mutation %s = %v, want a finding with %q", name, found, want)
		}
	}
}
