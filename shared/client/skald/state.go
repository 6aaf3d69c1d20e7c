package skald

import (
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"
)

// Status is the agent's decision about a client. For a client, its agent is always
// authorised.
type Status string

// The states of a peer.
const (
	// StatusPending waits for a decision.
	StatusPending Status = "pending"
	// StatusAuthorized may exchange messages.
	StatusAuthorized Status = "authorized"
	// StatusDenied was rejected at pairing.
	StatusDenied Status = "denied"
	// StatusRevoked was authorised before.
	StatusRevoked Status = "revoked"
	// statusForgotten marks a peer that is kept only for its counters; see Agent.Forget.
	statusForgotten Status = "forgotten"
)

func (s Status) valid() bool {
	switch s {
	case StatusPending, StatusAuthorized, StatusDenied, StatusRevoked, statusForgotten:
		return true
	}
	return false
}

// Peer is the other side of a pairing.
type Peer struct {
	Key      PublicKey
	Exchange ExchangeKey
	// Platform is the push platform of a client; unspecified for an agent.
	Platform Platform
	Status   Status
	// PairedAt is when the peer was first seen, to the millisecond.
	PairedAt time.Time
}

// PeerState is a peer with its counters. A denied or revoked peer is kept: if it comes
// back, its session key is the same, so the counters for sending must continue.
type PeerState struct {
	Peer
	// SendReserved is the highest counter that may have been used for sending.
	SendReserved uint64
	// ReceiveSeen is the highest counter that was accepted since the peer paired last.
	ReceiveSeen uint64
	// DatedSeen is the highest clock-based counter that was accepted before the last pairing.
	DatedSeen uint64
	// NewestTS is the latest ts of a payload that was accepted, in Unix milliseconds. PairedTS is
	// what it was when the peer paired last: a message whose counter is not clock-based must have a
	// later ts.
	NewestTS, PairedTS int64
	// Former is StatusDenied or StatusRevoked while such a client is pending again.
	Former Status
	// ForgottenAt is when Forget was called; zero if it was not.
	ForgottenAt time.Time
}

// unused reports whether no counter was ever reserved for the peer or accepted from it.
func (p *PeerState) unused() bool {
	return p.SendReserved == 0 && p.ReceiveSeen == 0 && p.DatedSeen == 0
}

// restartReceiveCounter records that the peer has paired again, after which the published apps count from 1. Only
// the relay vouches for the new pairing, so earlier messages must still be rejected. They are
// recognised by their timestamp, which is in the counter for our own clients and in the payload for
// others.
func (p *PeerState) restartReceiveCounter() {
	if p.ReceiveSeen >= minClockCounter {
		p.DatedSeen = max(p.DatedSeen, p.ReceiveSeen)
	}
	p.ReceiveSeen = 0
	p.PairedTS = p.NewestTS
}

// Window is a pairing window that an agent has opened. The token is not here:
// only the relay and the QR code need it.
type Window struct {
	Expires time.Time
	// Missed says that the agent was away while the window was open: the relay may report
	// the client later.
	Missed bool
	// UsedBy is the client that has used the window; zero until then.
	UsedBy PublicKey
}

// PairedAgent is the agent that a client is paired with, and their relay.
type PairedAgent struct {
	RelayURL string
	Key      PublicKey
	// Authorized says that the relay has admitted this client at least once.
	Authorized bool
}

// State is the state that must survive a restart.
type State struct {
	Role  Role
	Seed  Seed
	Peers []PeerState
	// Window is nil unless an agent has a pairing window open.
	Window *Window
	// PairedAgent is nil for an agent, and for a client that is not paired.
	PairedAgent *PairedAgent
	// Wills has the ids of the last messages of [KindWill] that a client has received, the oldest first.
	Wills []string
}

// LogValue hides the seed, which a JSON log would otherwise show.
func (s State) LogValue() slog.Value {
	return slog.StringValue(fmt.Sprintf("%v state with %d peers", s.Role, len(s.Peers)))
}

func (s State) clone() State {
	s.Peers = slices.Clone(s.Peers)
	s.Wills = slices.Clone(s.Wills)
	if s.Window != nil {
		w := *s.Window
		s.Window = &w
	}
	if s.PairedAgent != nil {
		h := *s.PairedAgent
		s.PairedAgent = &h
	}
	return s
}

// known returns the entry of a peer that was not forgotten, or nil.
func (s *State) known(key PublicKey) *PeerState {
	if p := s.peer(key); p != nil && p.Status != statusForgotten {
		return p
	}
	return nil
}

// peer returns the entry of a key, or nil. It points into the state.
func (s *State) peer(key PublicKey) *PeerState {
	if i := s.indexOf(key); i >= 0 {
		return &s.Peers[i]
	}
	return nil
}

// indexOf returns -1 for an unknown key.
func (s *State) indexOf(key PublicKey) int {
	for i := range s.Peers {
		if s.Peers[i].Key == key {
			return i
		}
	}
	return -1
}

// makeRoom removes the oldest client that was never authorised, if there are too many. It
// has no counters that must be kept.
func (s *State) makeRoom() error {
	if len(s.Peers) < maxPeers {
		return nil
	}
	i := slices.IndexFunc(s.Peers, func(p PeerState) bool {
		return p.unused() && p.Former != StatusRevoked && (p.Status == StatusPending || p.Status == StatusDenied)
	})
	if i < 0 {
		return errTooManyPeers
	}
	s.Peers = slices.Delete(s.Peers, i, i+1)
	return nil
}

// Store keeps a [State]. One Agent or Client uses it at a time; calls do not
// overlap.
type Store interface {
	// Load returns what was saved last, or [ErrNoState].
	Load() (State, error)
	// Save replaces the state, entirely or not at all. When it returns nil, the new state
	// survives a crash. After an error Load may return the old or the new state.
	Save(State) error
}

// MemoryStore is a [Store] for tests and load generators. The zero value is
// empty and ready.
type MemoryStore struct {
	mu    sync.Mutex
	state *State
	saves int
}

var _ Store = (*MemoryStore)(nil)

// NewMemoryStore returns a store that holds the given state already.
func NewMemoryStore(s State) *MemoryStore {
	m := &MemoryStore{}
	_ = m.Save(s)
	return m
}

// Load implements [Store].
func (m *MemoryStore) Load() (State, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.state == nil {
		return State{}, ErrNoState
	}
	return m.state.clone(), nil
}

// Save implements [Store].
func (m *MemoryStore) Save(s State) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	s = s.clone()
	m.state = &s
	m.saves++
	return nil
}

// Saves returns how often Save was called.
func (m *MemoryStore) Saves() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.saves
}
