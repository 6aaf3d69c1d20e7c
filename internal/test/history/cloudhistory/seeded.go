package cloudhistory

import (
	"math/rand/v2"
	"sync"
)

// seeded is the randomness of the functions: tags, nonces and the pauses between retries. It follows from
// the seed of the plan, so that two runs of a plan differ only in the order of simultaneous events.
type seeded struct {
	mu   sync.Mutex
	rand *rand.Rand
}

func newSeeded(seed uint64) *seeded { return &seeded{rand: rand.New(rand.NewPCG(seed, 5))} } //nolint:gosec // a seed must repeat its history

// Read implements io.Reader.
func (s *seeded) Read(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range b {
		b[i] = byte(s.rand.Uint32())
	}
	return len(b), nil
}

// Float64 returns a number in [0, 1).
func (s *seeded) Float64() float64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.rand.Float64()
}
