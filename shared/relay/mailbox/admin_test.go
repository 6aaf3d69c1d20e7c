package mailbox_test

import (
	"testing"

	"blindpost/internal/test/relaytest"
	"blindpost/internal/test/skald/rawpeer"
	"blindpost/shared/relay/core"
	"blindpost/shared/relay/mailbox"
)

// A scan reads a phone's item, the agent revokes the phone, and the scan then reads the agent's item.
func TestAScanDuringARemovalCountsNoMessageTwice(t *testing.T) {
	s := relaytest.Begin(t, relaytest.Distributed)
	agent, _, pairing := s.ConnectAllRoles()
	s.Disconnect(pairing)
	s.Handled("the message", s.Deliver(agent, rawpeer.Message(relaytest.Actors[1].Pub, []byte("one"), false), "first"))
	phone := s.Member(t, 1)
	s.Handled("the revocation", s.Deliver(agent, rawpeer.Authorize(), "revocation"))
	root := s.Member(t, 0)
	relaytest.Want(t, "the total", mailbox.Accepted(root, []*core.Member{root, phone}), 1)
}
