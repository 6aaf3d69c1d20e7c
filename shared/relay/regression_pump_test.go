package relay_test

import (
	"context"
	"strings"
	"testing"

	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/relay"
)

// The pump is the drain that posts a member's queue (its lane) after it connects. It pauses when a window of 1
// MiB is unconfirmed.

// The pump of a connection that was just replaced does not take entries that wait for the
// newer one.
func TestPumpOfAReplacedConnection(t *testing.T) {
	s := begin(t, distributed)
	agent, phone := s.bothOnline()
	s.disconnect(phone)
	var second *testConn
	s.onceBefore(func(step relay.Step) bool {
		// The pump has read the member and is about to read its lane.
		return step.Read && strings.HasPrefix(step.Key.Partition, "l/")
	}, func() error {
		// Meanwhile, in another process, the phone has a newer connection, for which
		// a live message waits.
		second = s.connect()
		m := s.member(t, 1)
		c := &relay.Conn{ID: second.id, Dialect: "skald", At: s.now, Admitted: true}
		if _, err := s.r.Join(context.Background(), c, relay.Joining{Member: m}); err != nil {
			return err
		}
		s.sendLive(agent, 1, "live")
		return nil
	})
	first := s.connectAs(1)
	s.handled("the pump of the newer one", s.r.Job(context.Background(), pumpJob(second)))
	s.disconnect(first)
	wantReceived(t, second, "live")
	if agent.lastFrameIs(func(f *skaldpb.RelayFrame) bool { return f.GetPeerOffline() != nil }) {
		t.Error("the agent is told that the phone is offline")
	}
}

// The window is full, and the last entry in it needs no confirmation: the pump goes on when
// the others are confirmed.
func TestPumpDoesNotWaitForWhatIsNotConfirmed(t *testing.T) {
	s := begin(t)
	agent, phone := s.bothOnline()
	s.disconnect(phone)
	const window = 17 // the number of 60,000-byte messages that fit into 1 MiB
	send := func(n int) {
		for range n {
			s.sendStored(agent, 1, strings.Repeat(".", 60_000))
		}
	}
	send(window + 13)
	first := s.connectAs(1)
	s.sendLive(agent, 1, "for the first connection")
	send(2)
	s.confirm(first, 13)
	second := s.connectAs(1) // a window of messages, the live one that is dropped, and two
	s.deliverDisconnects()
	s.confirmAll(second)
	s.sendStored(agent, 1, "open")
	if got := second.received(); len(got) != window+3 || got[window+2] != "open" {
		t.Errorf("got %d messages; want %d, ending with the newest", len(got), window+3)
	}
}
