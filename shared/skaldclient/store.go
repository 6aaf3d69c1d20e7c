package skaldclient

import (
	"log/slog"
	"slices"

	"blindpost/shared/client/skald"
)

// Home is what a client knows about its agent, see [skald.PairedAgent].
type Home struct {
	RelayURL   string
	Agent      PublicKey
	Authorized bool
}

// State is the state that must survive a restart, see [skald.State].
type State struct {
	Role   Role
	Seed   Seed
	Peers  []PeerState
	Window *Window
	// Home is nil for an agent, and for a client that is not paired.
	Home *Home
}

// LogValue hides the seed, which a JSON log would otherwise show.
func (s State) LogValue() slog.Value { return s.convert().LogValue() }

func (s State) convert() skald.State {
	out := skald.State{Role: s.Role, Seed: s.Seed, Peers: s.Peers, Window: s.Window}
	if h := s.Home; h != nil {
		out.PairedAgent = &skald.PairedAgent{RelayURL: h.RelayURL, Key: h.Agent, Authorized: h.Authorized}
	}
	return out
}

func stateOf(s skald.State) State {
	out := State{Role: s.Role, Seed: s.Seed, Peers: s.Peers, Window: s.Window}
	if a := s.PairedAgent; a != nil {
		out.Home = &Home{RelayURL: a.RelayURL, Agent: a.Key, Authorized: a.Authorized}
	}
	return out
}

// Store keeps a [State], see [skald.Store].
type Store interface {
	Load() (State, error)
	Save(State) error
}

// MemoryStore is a [Store] in memory. The zero value is empty and ready.
type MemoryStore struct{ store skald.MemoryStore }

// NewMemoryStore returns a store that holds the given state already.
func NewMemoryStore(s State) *MemoryStore {
	m := &MemoryStore{}
	_ = m.Save(s) // cannot fail
	return m
}

// Load implements [Store].
func (m *MemoryStore) Load() (State, error) {
	s, err := m.store.Load()
	return stateOf(s), err
}

// Save implements [Store].
func (m *MemoryStore) Save(s State) error { return m.store.Save(s.convert()) }

// Saves returns how often Save was called.
func (m *MemoryStore) Saves() int { return m.store.Saves() }

// FileStore is a [Store] in one file, see [skald.FileStore].
type FileStore struct{ store *skald.FileStore }

// OpenFileStore opens the state file at path, see [skald.OpenFileStore].
func OpenFileStore(path string) (*FileStore, error) {
	f, err := skald.OpenFileStore(path)
	if err != nil {
		return nil, err
	}
	return &FileStore{f}, nil
}

// Close releases the lock.
func (f *FileStore) Close() error { return f.store.Close() }

// Load implements [Store].
func (f *FileStore) Load() (State, error) {
	s, err := f.store.Load()
	return stateOf(s), err
}

// Save implements [Store].
func (f *FileStore) Save(s State) error { return f.store.Save(s.convert()) }

func convertStore(s Store) skald.Store {
	switch s := s.(type) {
	case nil:
		return nil
	case *MemoryStore:
		return &s.store
	case *FileStore:
		return s.store
	}
	return &customStore{store: s, seen: map[PublicKey]uint64{}}
}

// customStore adapts a caller's Store, which may keep only two counters of a peer, SendReserved and
// ReceiveSeen. Package skald resets ReceiveSeen when a peer pairs again and detects replays by
// other fields. Those would be lost in a restart, so the saved ReceiveSeen never decreases.
type customStore struct {
	store Store
	seen  map[PublicKey]uint64 // the highest ReceiveSeen of each peer
}

func (c *customStore) Load() (skald.State, error) {
	s, err := c.store.Load()
	if err != nil {
		return skald.State{}, err
	}
	for _, p := range s.Peers {
		c.seen[p.Key] = p.ReceiveSeen
	}
	return s.convert(), nil
}

func (c *customStore) Save(s skald.State) error {
	s.Peers = slices.Clone(s.Peers)
	for i := range s.Peers {
		p := &s.Peers[i]
		p.ReceiveSeen = max(p.ReceiveSeen, c.seen[p.Key])
	}
	if err := c.store.Save(stateOf(s)); err != nil {
		return err
	}
	for _, p := range s.Peers {
		c.seen[p.Key] = p.ReceiveSeen
	}
	return nil
}
