package relay_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/shared/queue"
	"blindpost/shared/relay"
)

// A phone that only listens does not notice that its connection was replaced, unless the
// relay closes it. In each of these scenarios the first try does not succeed.

// tryConnectAs authenticates an actor on a new connection, and returns the handler's error.
func (s *testRelay) tryConnectAs(i int) (*testConn, error) {
	l := s.connect()
	return l, s.deliver(l, actors[i].auth(min(i, 1), l.nonce, nil), "auth of "+string(l.id))
}

// wantClosedByJobs advances the clock, and checks that the relay's jobs alone have closed the replaced connection.
func wantClosedByJobs(t *testing.T, s *testRelay, old *testConn) {
	t.Helper()
	for range 4 {
		s.later(time.Second)
	}
	if !old.closed {
		t.Error("the replaced connection is still open")
	}
	if _, ok := s.item(t, connItem(old)); ok {
		t.Error("its record is still there")
	}
	old.disconnected = true
}

// The front fails: the job that stands in for the Disconnect tries again until it has
// succeeded.
func TestReplacedConnectionIsClosed_FrontFails(t *testing.T) {
	s := begin(t, distributed)
	_, old := s.bothOnline()
	s.front.closeFails = old.id
	s.connectAs(1)
	i := slices.IndexFunc(s.jobs, func(j queue.Job) bool { return j.Kind == "end" })
	if i < 0 {
		t.Fatal("no end job is queued; want one that retries the close")
	}
	if err := s.r.Job(context.Background(), s.jobs[i]); !errors.Is(err, errTrouble) {
		t.Errorf("the job ends with %v; want errTrouble", err)
	}
	if old.closed {
		t.Fatal("the old connection is closed already")
	}
	s.front.closeFails = ""
	wantClosedByJobs(t, s, old)
}

// The front fails for longer than a queue tries: the job is sent again.
func TestReplacedConnectionIsClosed_FrontFailsForLong(t *testing.T) {
	s := begin(t, distributed)
	_, old := s.bothOnline()
	s.front.closeFails = old.id
	s.connectAs(1)
	for range 3 {
		i := slices.IndexFunc(s.jobs, func(j queue.Job) bool { return j.Kind == "end" })
		if i < 0 {
			t.Fatal("no end job is queued; want one that retries the close")
		}
		j := s.jobs[i]
		s.jobs = slices.Delete(s.jobs, i, i+1)
		for j.Attempt = 1; s.r.Job(context.Background(), j) != nil; j.Attempt++ {
			if j.Attempt == 5 {
				t.Fatal("the end job failed 5 times; want it to queue a new job before that")
			}
		}
	}
	s.front.closeFails = ""
	s.now = s.now.Add(time.Minute)
	wantClosedByJobs(t, s, old)
}

// A read fails just after the join was written. A single process never redelivers the frame, so the old
// connection must already be closed by then.
func TestReplacedConnectionIsClosed_OneProcess(t *testing.T) {
	s := begin(t)
	_, old := s.bothOnline()
	s.onceBefore(func(step relay.Step) bool { return step.Read && step.Touches(connItem(old)) }, fails)
	second, err := s.tryConnectAs(1)
	if !errors.Is(err, errTrouble) {
		t.Fatalf("the join ends with %v; want errTrouble", err)
	}
	if !old.closed {
		t.Error("the replaced connection is still open")
	}
	old.disconnected = true
	second.disconnected = true
}

// The write that joins is done and reported as failed, and the phone dials again: the
// third connection closes the second, which has never closed the first.
func TestReplacedConnectionIsClosed_JoinSeemsToFail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := begin(t, distributed)
		_, old := s.bothOnline()
		s.onceAfter(writes(memberItem(1)), fails)
		second, err := s.tryConnectAs(1)
		if !errors.Is(err, errTrouble) || s.member(t, 1).Conn != second.id {
			t.Fatalf("the join ends with %v; want errTrouble, after the member was written", err)
		}
		s.connectAs(1)
		second.disconnected = true
		wantClosedByJobs(t, s, old)
	})
}

// The same, and nobody dials again; the second connection was never opened, so that no
// Disconnect comes. The sweeper finds it, or whoever has something to say to the phone.
func TestReplacedConnectionIsClosed_NoNewConnection(t *testing.T) {
	for _, swept := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			s := begin(t, distributed)
			agent, old := s.bothOnline()
			s.onceAfter(writes(memberItem(1)), fails)
			second, err := s.tryConnectAs(1)
			if !errors.Is(err, errTrouble) {
				t.Fatalf("the join ends with %v; want errTrouble", err)
			}
			second.closed = true
			second.disconnected = true
			if swept {
				s.now = s.now.Add(time.Hour)
				if err := s.r.Sweep(context.Background()); err != nil {
					t.Fatal(err)
				}
			} else {
				s.sendLive(agent, 1, "are you there?")
			}
			wantClosedByJobs(t, s, old)
		})
	}
}

// A handler dies before it has joined with a new connection: the one before was not
// replaced, and stays open when the new one ends.
func TestConnectionThatWasNotReplacedStays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := begin(t, distributed)
		agent, phone := s.bothOnline()
		s.onceBefore(writes(memberItem(1)), fails)
		second, err := s.tryConnectAs(1)
		if !errors.Is(err, errTrouble) {
			t.Fatalf("the join ends with %v; want errTrouble", err)
		}
		s.disconnect(second)
		s.later(time.Minute)
		if phone.closed {
			t.Error("the connection of the phone is closed")
		}
		s.sendStored(agent, 1, "are you there?")
		wantReceived(t, phone, "are you there?")
	})
}

// If the job that retries the close cannot be queued, the join fails, so that the phone reconnects.
func TestReplacedConnectionIsClosed_NoJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		down := false
		s := begin(t, distributed, func(o *relay.Options) { o.Queue = failingQueue{o.Queue, &down} })
		_, old := s.bothOnline()
		s.onceAfter(writes(memberItem(1)), func() error { down = true; return nil })
		s.front.closeFails = old.id
		second, err := s.tryConnectAs(1)
		if !errors.Is(err, errTrouble) {
			t.Fatalf("the join ends with %v; want errTrouble", err)
		}
		s.front.closeFails = ""
		down = false
		s.connectAs(1)
		second.disconnected = true
		wantClosedByJobs(t, s, old)
	})
}

// failingQueue is a queue that takes no job while it is down.
type failingQueue struct {
	queue.Queue
	down *bool
}

func (q failingQueue) Send(ctx context.Context, j queue.Job) error {
	if *q.down {
		return errTrouble
	}
	return q.Queue.Send(ctx, j)
}
