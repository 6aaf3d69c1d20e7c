package relaytest

import (
	"slices"
	"strings"
	"testing"

	"blindpost/internal/test/util/faulty"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/gateway"
	"blindpost/shared/queue"
	"blindpost/shared/table"
)

// This file injects failures and races, by hooks that run before or after each table operation and before each post.

// OnceBefore runs do before the first table operation that matches. If do returns an error, the operation fails
// without taking effect.
func (s *World) OnceBefore(matches func(faulty.Step) bool, do func() error) {
	s.Table.Before = once(func() { s.Table.Before = nil }, matches, do)
}

// OnceAfter runs do after the first successful table operation that matches. If do returns an error, the relay
// sees a failure although the operation has taken effect, as if the response were lost.
func (s *World) OnceAfter(matches func(faulty.Step) bool, do func() error) {
	s.Table.After = once(func() { s.Table.After = nil }, matches, do)
}

func once(uninstall func(), matches func(faulty.Step) bool, do func() error) func(faulty.Step) error {
	return func(step faulty.Step) error {
		if !matches(step) {
			return nil
		}
		uninstall()
		return do()
	}
}

// Fails is the action for OnceBefore and OnceAfter that injects an error.
func Fails() error { return ErrTrouble }

// Writes returns a predicate that matches the steps that write an item.
func Writes(k table.Key) func(faulty.Step) bool {
	return func(step faulty.Step) bool { return !step.IsRead() && step.Touches(k) }
}

// ReadsAMailbox matches the steps that read a mailbox.
func ReadsAMailbox(s faulty.Step) bool { return strings.HasPrefix(s.Key.Partition, "l/") }

// FailNextPost fails the next post to a connection.
func FailNextPost(id gateway.Conn) func(gateway.Conn) error {
	done := false
	return func(to gateway.Conn) error {
		if done || to != id {
			return nil
		}
		done = true
		return ErrTrouble
	}
}

// InOtherProcess runs do against a second relay instance, which shares the table and the mocks but no locks or
// caches, like another Lambda invocation.
func (s *World) InOtherProcess(do func()) {
	original := s.Relay
	s.Relay = s.Process()
	defer func() { s.Relay = original }()
	do()
}

// WantCrash calls handler and expects a hook to panic in it, which simulates a killed process. It then removes the
// hooks.
func (s *World) WantCrash(t *testing.T, handler func()) {
	t.Helper()
	defer func() {
		s.Front.Before = nil
		s.Table.Before = nil
		s.Table.After = nil
		if recover() == nil {
			t.Error("the handler returned normally; want a panic")
		}
	}()
	handler()
}

// LosesAnswer delivers a message that is stored for an actor, but whose handler gets an
// error from the table.
func (s *World) LosesAnswer(t *testing.T, l *TestConn, said *skaldpb.RelayFrame, to int) {
	t.Helper()
	s.OnceAfter(func(step faulty.Step) bool { return len(step.Ops) == 2 && step.Touches(MemberItem(to)) }, Fails)
	if s.Deliver(l, said, "said") == nil || s.Stored(t, to) != 1 {
		t.Fatal("the message is not stored, or its answer is not lost")
	}
}

// Backlog has the posts to a connection fail during fill, so that they wait in its mailbox. It
// returns the job that drains it.
func (s *World) Backlog(l *TestConn, fill func()) queue.Job {
	s.Front.Before = func(to gateway.Conn) error {
		if to == l.ID {
			return ErrTrouble
		}
		return nil
	}
	fill()
	s.Front.Before = nil
	return s.Jobs[slices.IndexFunc(s.Jobs, func(j queue.Job) bool { return j.Group == string(l.ID) })]
}

// CountSteps counts the reads and writes from now on.
func (s *World) CountSteps() (reads, writes *int) {
	reads = new(int)
	writes = new(int)
	s.Table.Before = func(step faulty.Step) error {
		if step.IsRead() {
			*reads++
		} else {
			*writes++
		}
		return nil
	}
	return reads, writes
}
