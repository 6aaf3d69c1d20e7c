package relaytest

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"strings"
	"testing"

	"blindpost/shared/relay/core"
	"blindpost/shared/table"
)

// This file reads what the relay has stored or queued.

// Member reads the stored state of actor i, or returns nil if it is not a member.
func (s *World) Member(t *testing.T, i int) *core.Member {
	t.Helper()
	m, err := s.Relay.Members.Get(context.Background(), Group, hex.EncodeToString(Actors[i].Pub))
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// MemberItem returns the key of an actor's member item.
func MemberItem(i int) table.Key {
	return table.Key{Partition: core.GroupPrefix + Group, Sort: "m/" + hex.EncodeToString(Actors[i].Pub)}
}

// ConnItem returns the key of a connection's record.
func ConnItem(conn *TestConn) table.Key {
	return table.Key{Partition: core.ConnPartition + string(conn.ID), Sort: "c"}
}

// Item reads an item without the hooks of the test.
func (s *World) Item(t *testing.T, k table.Key) (table.Item, bool) {
	t.Helper()
	before := s.Table.Before
	after := s.Table.After
	s.Table.Before = nil
	s.Table.After = nil
	defer func() {
		s.Table.Before = before
		s.Table.After = after
	}()
	it, err := s.Table.Get(context.Background(), k)
	if errors.Is(err, table.ErrNotFound) {
		return it, false
	}
	if err != nil {
		t.Fatal(err)
	}
	return it, true
}

// MailboxLen is how many messages are in the mailbox of an actor.
func (s *World) MailboxLen(t *testing.T, i int) int {
	t.Helper()
	left, err := s.Table.Everything(context.Background(), "l/"+s.Member(t, i).MailboxID)
	if err != nil {
		t.Fatal(err)
	}
	return len(left)
}

// Stored is how many messages wait for an actor.
func (s *World) Stored(t *testing.T, i int) int64 {
	t.Helper()
	it, _ := s.Item(t, MemberItem(i))
	return it.Attrs["n"].Num()
}

// Fences returns the fences in an actor's item, by the sender's mailbox id.
// A fence is the lowest connection number (epoch) from which a sender's frames are accepted. Revoking a
// sender closes its fence by setting it to math.MaxInt64.
func (s *World) Fences(t *testing.T, i int) map[string]int64 {
	it, _ := s.Item(t, MemberItem(i))
	known := map[string]int64{}
	for name, v := range it.Attrs {
		if kind, mailboxID, ok := strings.Cut(name, "."); ok && len(kind) == 1 && strings.Contains("fiq", kind) {
			known[mailboxID] |= 0
			if kind == "f" {
				known[mailboxID] = v.Num()
			}
		}
	}
	return known
}

// Checks returns the number of activity checks that are queued for a connection.
func (s *World) Checks(l *TestConn) (n int) {
	for _, j := range s.Jobs {
		if j.Kind == "silent" && bytes.Contains(j.Body, []byte(`"`+l.ID+`"`)) {
			n++
		}
	}
	return n
}
