package relay_test

import (
	"context"
	"testing"

	"blindpost/internal/test/relaytest"
	"blindpost/internal/test/skald/rawpeer"
	"blindpost/internal/test/util/lentconn"
	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
)

func TestSkaldKeepsNoLentConn(t *testing.T) {
	s := relaytest.New()
	s.Reset()
	watch := lentconn.Begin(s.Relay.Protocols.Of(relaytest.Group))
	agent, client, _ := s.ConnectAllRoles()
	for _, frame := range templates() {
		s.Frame(client, frame, false)
		s.Frame(agent, frame, false)
	}
	if lent, kept := watch.Count(); lent < len(templates()) || kept > 0 {
		t.Errorf("the protocol has kept %d of %d records, want none of at least %d", kept, lent, len(templates()))
	}
}

// keeper is a protocol that keeps the record of its last frame.
type keeper struct {
	core.Dialect
	last *core.Conn
}

func (k *keeper) Frame(ctx context.Context, c *core.Conn, e gateway.FrameEvent) (gateway.FrameResult, error) {
	k.last = c
	return k.Dialect.Frame(ctx, c, e)
}

func TestAKeptConnIsNoticed(t *testing.T) {
	s := relaytest.New()
	s.Reset()
	p := s.Relay.Protocols.Of(relaytest.Group)
	p.Dialect = &keeper{Dialect: p.Dialect}
	watch := lentconn.Begin(p)
	agent, _, _ := s.ConnectAllRoles()
	s.Frame(agent, rawpeer.Marshal(rawpeer.PresenceRequest()), false)
	if _, kept := watch.Count(); kept != 1 {
		t.Errorf("Count finds %d kept records, want 1", kept)
	}
}
