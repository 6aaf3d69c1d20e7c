package relay_test

import (
	"slices"
	"testing"

	"blindpost/internal/test/reach"
	"blindpost/shared/relay"
	"blindpost/shared/relay/core"
	"blindpost/shared/relay/wake"
)

// A second tracked message is stored while the push of the first is being recorded, and the answer to that write is
// then lost. Both must count as pushed, and neither may ring twice.
func TestTrackedPushIsRecordedDespiteARaceAndALostAnswer(t *testing.T) {
	reach.Want(t, "relay: the tracked messages changed during a push", "wake: lost answer in savePushed")
	s := begin(t, distributed)
	old, phone := s.bothOnline()
	s.disconnect(phone)
	s.disconnect(old)
	agent := s.connectAcking(0)
	sendTracked := func(tag uint64) {
		f := expendableEnvelope(tag, "tracked")
		f.Envelope.Entries[0].Tag = tag
		s.frame(agent, marshal(f), false)
	}
	recordsPush := func(step relay.Step) bool {
		return len(step.Ops) == 1 && step.Ops[0].Set[core.AttrTracked].Kind() != 0
	}
	sendTracked(1)
	s.onceBefore(recordsPush, func() error {
		sendTracked(2)
		return nil
	})
	s.onceAfter(recordsPush, fails)
	s.runJobs()
	if tags := wake.Reached(s.member(t, 1)); !slices.Equal(tags, []uint64{1, 2}) || s.pushes != 2 {
		t.Errorf("Reached = %v after %d pushes, want both tags after 2", tags, s.pushes)
	}
}
