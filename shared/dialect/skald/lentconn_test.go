package skald_test

import (
	"testing"

	"blindpost/internal/test/util/lentconn"
)

// Package relay has the same test for the frames of the base protocol.
func TestEnvelopesKeepNoLentConn(t *testing.T) {
	s := newBench(t)
	watch := lentconn.Begin(s.r.Protocols.Of("skald/"))
	id, phone := s.sleepingPhone(1)
	s.frame(id, storedEnvelope(nextEnvelope, phone.Pub))
	s.frame(id, liveEnvelope(nextEnvelope+1, phone.Pub))
	if lent, kept := watch.Count(); lent == 0 || kept > 0 {
		t.Errorf("the protocol has kept %d of %d records, want none of at least one", kept, lent)
	}
}
