package skald_test

import (
	"slices"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"blindpost/internal/test/skald/rawpeer"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/gateway"
)

// A recipient trusts that everything but a Message comes from the relay.
func TestNothingTravelsBesideAMessage(t *testing.T) {
	d := newTestRelay(t)
	message := func(peer []byte) *skaldpb.RelayFrame {
		return rawpeer.Message(peer, []byte("sealed"), true)
	}
	later := protowire.AppendString(protowire.AppendTag(nil, 99, protowire.BytesType), "a frame of a later version")
	d.event(d.phone, gateway.FrameEvent{Data: slices.Concat(later, rawpeer.Marshal(message(d.agent.Pub)), later)})
	if got := d.got[d.agent.conn]; len(got) == 0 || !proto.Equal(got[len(got)-1], message(d.phone.Pub)) {
		t.Errorf("the agent gets %v; want only the message", got)
	}
}
