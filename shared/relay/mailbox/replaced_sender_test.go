package mailbox_test

import (
	"testing"
	"testing/synctest"

	"blindpost/internal/test/relaytest"
	"blindpost/internal/test/skald/rawpeer"
	"blindpost/internal/test/util/faulty"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/relay"
)

// numbered returns a connection's first envelope, with the first stored message of a stream.
func numbered(to int, stream uint64, text string) *skaldpb.RelayFrame {
	entry := &skaldpb.Entry{Id: 1, Frame: rawpeer.Message(relaytest.Actors[to].Pub, []byte(text), false)}
	return &skaldpb.RelayFrame{Envelope: &skaldpb.Envelope{Number: 1, Stream: stream, Entries: []*skaldpb.Entry{entry}}}
}

func onEachRuntime(t *testing.T, test func(*testing.T, *relaytest.World)) {
	for name, settings := range map[string][]func(*relay.Options){"one process": nil, "Lambda": {relaytest.Distributed}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(t, relaytest.Begin(t, settings...)) })
		})
	}
}

// Two jobs share a secret, and the first sends before it has read its close frame. Its counter may be the higher one.
func TestAReplacedAgentStoresNoNumberedMessage(t *testing.T) {
	onEachRuntime(t, func(t *testing.T, s *relaytest.World) {
		_, phone := s.BothOnline()
		displaced := s.ConnectAcking(0)
		s.DeliverDisconnects()
		successor := s.ConnectAcking(0)
		s.Frame(displaced, rawpeer.Marshal(numbered(1, 7, "displaced")), false)
		s.DeliverDisconnects()
		s.Frame(successor, rawpeer.Marshal(numbered(1, 8, "successor")), false)
		relaytest.WantReceived(t, phone, "successor")
	})
}

func TestAnAgentRepeatsWhatItsReplacedConnectionCouldNotStore(t *testing.T) {
	onEachRuntime(t, func(t *testing.T, s *relaytest.World) {
		_, phone := s.BothOnline()
		first := s.ConnectAcking(0)
		s.DeliverDisconnects()
		second := s.ConnectAcking(0)
		s.Frame(first, rawpeer.Marshal(numbered(1, 7, "done")), false)
		s.DeliverDisconnects()
		s.Frame(second, rawpeer.Marshal(numbered(1, 7, "done")), false)
		relaytest.WantReceived(t, phone, "done")
	})
}

// A phone has no copies, and its app may be closed before it can repeat an answer.
func TestAReplacedPhoneStoresItsNumberedMessage(t *testing.T) {
	onEachRuntime(t, func(t *testing.T, s *relaytest.World) {
		agent, _ := s.BothOnline()
		first := s.ConnectAcking(1)
		s.DeliverDisconnects()
		s.ConnectAcking(1)
		s.Frame(first, rawpeer.Marshal(numbered(0, 7, "yes")), false)
		relaytest.WantReceived(t, agent, "yes")
	})
}

// The successor is another process, so only the redelivered frame can finish what its first run has begun.
func TestWhatAnAgentStoredBeforeItsReplacementIsDispatched(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := relaytest.Begin(t, relaytest.Distributed)
		_, phone := s.BothOnline()
		first := s.ConnectAcking(0)
		s.DeliverDisconnects()
		isAppend := func(step faulty.Step) bool { return len(step.Ops) == 2 && step.Touches(relaytest.MemberItem(1)) }
		s.OnceAfter(isAppend, func() error { panic("the handler dies") })
		s.WantCrash(t, func() { _ = s.Deliver(first, numbered(1, 7, "done"), "frame") })
		relaytest.WantReceived(t, phone)
		s.ConnectAcking(0)
		s.Handled("the second run", s.Deliver(first, numbered(1, 7, "done"), "frame"))
		relaytest.WantReceived(t, phone, "done")
	})
}

// The phone was told that the mailbox is full, so the copy on its old connection must not be stored once there is room.
func TestLateCopyOfAMessageRefusedForTheCap(t *testing.T) {
	s := relaytest.Begin(t, func(o *relay.Options) { o.Limits.MailboxCap = 1 })
	agent, phone := s.BothOnline()
	s.Disconnect(agent)
	s.SendStored(phone, 0, "first")
	old := s.ConnectAcking(1)
	phone = s.ConnectAcking(1)
	s.Frame(phone, rawpeer.Marshal(numbered(0, 7, "no room")), false)
	results := phone.Got[len(phone.Got)-1].GetResults().GetResults()
	if len(results) != 1 || results[0].GetAnswer().GetError().GetCode() != "queue_full" {
		t.Fatalf("the results are %v; want queue_full", results)
	}
	agent = s.ConnectAs(0)
	s.ConfirmAll(agent)
	s.Frame(old, rawpeer.Marshal(numbered(0, 7, "no room")), false)
	relaytest.WantReceived(t, agent, "first")
}
