package relay_test

import (
	"context"
	"errors"
	"math"
	"strings"
	"testing"
	"time"

	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/relay"
	"blindpost/shared/table"
)

// fences returns the fences in an actor's item, by the sender's lane.
// A fence is the lowest connection number (epoch) from which a sender's frames are accepted, and a lane is a
// member's queue id. Revoking a sender closes its fence by setting it to math.MaxInt64.
func (s *testRelay) fences(t *testing.T, i int) map[string]int64 {
	it, _ := s.item(t, memberItem(i))
	known := map[string]int64{}
	for name, v := range it.Attrs {
		if kind, lane, ok := strings.Cut(name, "."); ok && len(kind) == 1 && strings.Contains("fiq", kind) {
			known[lane] |= 0
			if kind == "f" {
				known[lane] = v.Num()
			}
		}
	}
	return known
}

// A message of a phone is under way, past all checks, when the agent revokes the
// phone: it is not stored for the agent any more.
func TestFrameUnderWayOfARevokedClient(t *testing.T) {
	inBothModes(t, func(t *testing.T, s *testRelay) {
		agent, phone := s.bothOnline()
		s.sendStored(phone, 0, "before")
		s.onceBefore(func(step relay.Step) bool { return !step.Read && len(step.Ops) == 2 }, func() error {
			s.frame(agent, marshal(authorize()), false)
			if !agent.lastFrameIs(func(f *skaldpb.RelayFrame) bool { return f.GetPresenceEvent() != nil }) {
				t.Error("the list is not confirmed")
			}
			return nil
		})
		s.sendStored(phone, 0, "under way")
		wantReceived(t, agent, "before")
		s.deliverDisconnects()
		s.confirmAll(agent)
		s.answersPings(agent)
		wantReceived(t, s.connectAs(0))
		for _, epoch := range s.fences(t, 0) {
			if epoch != math.MaxInt64 {
				t.Errorf("the agent knows a sender with epoch %d; want a closed fence", epoch)
			}
		}
	})
}

// The fence of a revoked client is kept as long as frames of it may be under way, and not
// for ever.
func TestRevokedSenderIsForgotten(t *testing.T) {
	inBothModes(t, func(t *testing.T, s *testRelay) {
		agent, phone, pairing := s.connectAllRoles()
		s.disconnect(pairing)
		s.frame(agent, marshal(authorize(actors[1].pub, actors[2].pub)), false)
		other := s.connectAs(2)
		s.sendStored(phone, 0, "to the agent")
		s.sendStored(phone, 2, "to the other phone")
		s.sendStored(other, 0, "of the other phone")
		lane := s.member(t, 1).Lane
		s.frame(agent, marshal(authorize(actors[2].pub)), false)
		s.deliverDisconnects()
		s.runJobs()

		sweep := func() {
			// The group is due for one reason or another.
			if _, err := s.table.Write(context.Background(), relay.DueOp(s.now, group)); err != nil {
				t.Fatal(err)
			}
			s.handled("a sweep", s.r.Sweep(context.Background()))
			s.runJobs()
		}
		s.later(10 * time.Minute)
		sweep()
		if s.fences(t, 0)[lane] != math.MaxInt64 {
			t.Error("the agent has forgotten a sender of which something may be under way")
		}
		s.later(time.Hour)
		sweep()
		for i := range actors {
			if _, ok := s.fences(t, i)[lane]; ok {
				t.Errorf("actor %d still knows the revoked client as a sender", i)
			}
		}
		if n := len(s.fences(t, 0)); n != 1 {
			t.Errorf("the agent knows %d senders, want the other phone", n)
		}
		items, err := table.QueryAll(context.Background(), s.table, table.Query{Partition: relay.GroupPrefix + group, Prefix: "x/gone/"})
		if err != nil || len(items) > 0 {
			t.Errorf("%d removals are left, %v; want none", len(items), err)
		}
	})
}

// The next Authorize also deletes the fences of revoked senders. That is needed because a single process
// sweeps a group only when it is about to expire.
func TestRevokedSenderIsForgottenByTheNextAuthorize(t *testing.T) {
	s := begin(t)
	agent, phone := s.bothOnline()
	s.sendStored(phone, 0, "to the agent")
	s.frame(agent, marshal(authorize()), false)
	s.deliverDisconnects()
	s.later(2 * time.Hour)
	if len(s.fences(t, 0)) != 1 {
		t.Error("the agent has forgotten already")
	}
	s.frame(agent, marshal(authorize()), false)
	if n := len(s.fences(t, 0)); n != 0 {
		t.Errorf("the agent knows %d senders; want 0", n)
	}
}

// The last moment of a revocation: the phone has just replaced its connection, and
// the old one is still open because its Close has failed. Both are closed.
func TestRevocationClosesTheReplacedConnectionToo(t *testing.T) {
	inBothModes(t, func(t *testing.T, s *testRelay) {
		agent, old := s.bothOnline()
		s.front.closeFails = old.id
		s.connectAs(1)
		if old.closed {
			t.Fatal("the old connection is closed already")
		}
		s.front.closeFails = ""
		s.frame(agent, marshal(authorize()), false)
		if !agent.lastFrameIs(func(f *skaldpb.RelayFrame) bool { return f.GetPresenceEvent() != nil }) {
			t.Error("the list is not confirmed")
		}
		if !old.closed {
			t.Error("the old connection is open after the revocation")
		}
	})
}

// revocationThatDies removes phone 1, and the handler dies before it has closed and purged
// anything.
func (s *testRelay) revocationThatDies(t *testing.T, agent *testConn) {
	t.Helper()
	s.onceAfter(writes(memberItem(1)), fails)
	if err := s.deliver(agent, authorize(), "list"); !errors.Is(err, errTrouble) {
		t.Error(err)
	}
}

// sweepGroup has the sweeper look at the group.
func (s *testRelay) sweepGroup(t *testing.T) error {
	t.Helper()
	if _, err := s.table.Write(context.Background(), relay.DueOp(s.now, group)); err != nil {
		t.Fatal(err)
	}
	return s.r.Sweep(context.Background())
}

// wantRemoved has the agent say its list again: then the connection and the mailbox of the
// phone are gone.
func (s *testRelay) wantRemoved(t *testing.T, agent, phone *testConn, lane string) {
	t.Helper()
	if err := s.deliver(agent, authorize(), "list"); err != nil {
		t.Error(err)
	}
	if !phone.closed {
		t.Error("the connection of the revoked phone is open")
	}
	if left, err := s.table.Everything(context.Background(), "l/"+lane); err != nil || len(left) > 0 {
		t.Errorf("%d messages are left, %v; want none", len(left), err)
	}
}

// A phone is revoked just after the sweeper has listed the unfinished removals. The sweeper must not mark that
// new removal as finished.
func TestRemovalWhileTheSweeperLooks(t *testing.T) {
	inBothModes(t, func(t *testing.T, s *testRelay) {
		agent, phone := s.bothOnline()
		phone.marks = nil
		s.sendStored(agent, 1, "what stays in the mailbox")
		lane := s.member(t, 1).Lane
		s.onceAfter(func(step relay.Step) bool { return step.Read && strings.HasPrefix(step.Key.Sort, "x/gone/") }, func() error {
			s.revocationThatDies(t, agent)
			return nil
		})
		s.handled("a sweep", s.sweepGroup(t))
		s.wantRemoved(t, agent, phone, lane)
	})
}

// The sweeper fails to purge: the removal is not done.
func TestRemovalThatTheSweeperFailsToFinish(t *testing.T) {
	inBothModes(t, func(t *testing.T, s *testRelay) {
		agent, phone := s.bothOnline()
		phone.marks = nil
		s.sendStored(agent, 1, "what stays in the mailbox")
		lane := s.member(t, 1).Lane
		s.revocationThatDies(t, agent)
		s.onceBefore(func(step relay.Step) bool { return step.Read && step.Key.Partition == "l/"+lane }, fails)
		if err := s.sweepGroup(t); !errors.Is(err, errTrouble) {
			t.Error(err)
		}
		s.wantRemoved(t, agent, phone, lane)
	})
}
