package chaos

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gobwas/ws"
	"golang.org/x/sync/errgroup"

	"blindpost/internal/test/skald/rawpeer"
	"blindpost/internal/test/suite"
	"blindpost/shared/dialect/skald/skaldpb"
)

// scenario holds the state of one chaos test: a relay, its members (agents and phones), and the
// ledger, which tracks every message to detect loss and reordering.
type scenario struct {
	t       *testing.T
	relay   *Relay
	ledger  *Ledger
	codec   *payloadCodec
	secrets secretList
	members memberFactory
	dialAs  func(*member) dialOptions // if set, chooses each member's source address
	window  uint32                    // seconds that a pairing window is open; 60 if not set
	// patience bounds the waits for messages and other outcomes; stepTimeout if not set.
	patience time.Duration

	// unconfirmed counts the stored messages that have arrived on open connections, and whose
	// confirmation the relay has not handled yet.
	unconfirmed atomic.Int64

	mu    sync.Mutex
	byKey map[string]*member
	byID  map[uint32]*member
}

// secretList collects what the relay must not log.
type secretList interface {
	Add(of string, secret []byte)
}

func scenarioOf(t *testing.T, r *Relay, codec *payloadCodec, secrets secretList) *scenario {
	return &scenario{
		t: t, relay: r, ledger: NewLedger(), codec: codec, secrets: secrets, members: memberFactory{secrets: secrets},
		byKey: make(map[string]*member), byID: make(map[uint32]*member),
	}
}

func (s *scenario) register(m *member) *member {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.byKey[string(m.Pub)] = m
	s.byID[m.id] = m
	return m
}

// memberByKey finds a member by its key.
func (s *scenario) memberByKey(key []byte) *member {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.byKey[string(key)]
}

// encode makes the frame of a message.
func (s *scenario) encode(l Message, size int) ws.Frame {
	s.mu.Lock()
	to := s.byID[l.To]
	s.mu.Unlock()
	ciphertext, nonce := s.codec.encode(l, size)
	content := rawpeer.Content{Ciphertext: ciphertext, Nonce: nonce, Live: l.Live}
	return ws.NewBinaryFrame(rawpeer.Marshal(content.To(to.Pub)))
}

// mustConnect is like connect, but fails the test on an error.
func (s *scenario) mustConnect(m *member, v dialOptions) *peer {
	s.t.Helper()
	p, err := s.connect(s.t.Context(), m, v)
	if err != nil {
		s.t.Fatalf("%s failed to connect: %v", m, err)
	}
	return p
}

// newGroups sets up groups, each with so many phones, all of them authorised and
// nobody connected.
func (s *scenario) newGroups(groups, phones int) []*group {
	s.t.Helper()
	all := make([]*group, groups)
	err := s.each(groups, func(i int) error {
		h := &group{agent: s.register(s.members.newAgent())}
		agent, err := s.connect(s.t.Context(), h.agent, s.dialOptionsOf(h.agent))
		if err != nil {
			return err
		}
		defer agent.leave()
		for range phones {
			h.phones = append(h.phones, s.register(s.members.newPhone(h.agent)))
		}
		for _, ph := range h.phones {
			if _, err := s.pair(s.t.Context(), agent, ph, s.dialOptionsOf(ph)); err != nil {
				return err
			}
		}
		all[i] = h
		return agent.authorize(h.phones...)
	})
	if err != nil {
		s.t.Fatalf("failed to set up groups: %v", err)
	}
	return all
}

// each calls do for 0 to n-1, some at a time, and returns the first error.
func (s *scenario) each(n int, do func(i int) error) error {
	var all errgroup.Group
	all.SetLimit(16)
	for i := range n {
		all.Go(func() error { return do(i) })
	}
	return all.Wait()
}

// pair introduces a phone to its agent, with a token of its own. It is pending
// afterwards.
func (s *scenario) pair(ctx context.Context, agent *peer, ph *member, v dialOptions) ([]byte, error) {
	token := s.members.newToken()
	ttl := cmp.Or(s.window, 60)
	_, err := agent.request(rawpeer.PairingStart(token, ttl),
		func(f *skaldpb.RelayFrame) bool { return f.GetPairingReady() != nil })
	if err != nil {
		return token, fmt.Errorf("failed to open a window: %w", err)
	}
	paired := agent.expect(func(f *skaldpb.RelayFrame) bool {
		return bytes.Equal(f.GetClientPaired().GetClientEd25519Pub(), ph.Pub)
	})
	if err := s.introduce(ctx, ph, token, v); err != nil {
		return token, err
	}
	if _, err := agent.await(paired); err != nil {
		return token, fmt.Errorf("the agent does not hear of it: %w", err)
	}
	return token, nil
}

// introduce lets a phone ask to be paired.
func (s *scenario) introduce(ctx context.Context, ph *member, token []byte, v dialOptions) error {
	w, err := dialWire(ctx, s.relay.Address, s.relay.TLS, v)
	if err != nil {
		return err
	}
	defer w.abort()
	if err := s.handshake(w, ph, ph.AsPairing(ph.ns, token)); err != nil {
		return fmt.Errorf("failed to pair: %w", err)
	}
	return nil
}

// dialOptionsOf is how a member reaches the relay.
func (s *scenario) dialOptionsOf(m *member) dialOptions {
	if s.dialAs == nil {
		return dialOptions{}
	}
	return s.dialAs(m)
}

// authorize declares exactly these phones as the list.
func (p *peer) authorize(phones ...*member) error {
	var keys [][]byte
	for _, ph := range phones {
		keys = append(keys, ph.Pub)
	}
	f, err := p.request(rawpeer.Authorize(keys...),
		func(f *skaldpb.RelayFrame) bool { return f.GetAuthorizeOk() != nil })
	if err != nil {
		return fmt.Errorf("failed to authorise: %w", err)
	}
	if n := int(f.GetAuthorizeOk().GetAuthorized()); n != len(phones) {
		return fmt.Errorf("the relay has authorised %d instead of %d", n, len(phones))
	}
	return nil
}

// eventually waits for something that nobody is told about.
func (s *scenario) eventually(what string, happened func() bool) {
	s.t.Helper()
	suite.Eventually(s.t, cmp.Or(s.patience, stepTimeout), what, happened)
}

// wantAllArrived waits until nothing is missing, then says what is wrong.
func (s *scenario) wantAllArrived() Totals {
	s.t.Helper()
	return s.ledger.WantAllArrived(s.t, cmp.Or(s.patience, stepTimeout))
}

// wantAudit fails the test for everything that is wrong in the ledger.
func (s *scenario) wantAudit() Totals {
	s.t.Helper()
	return s.ledger.WantAllArrived(s.t, 0)
}
