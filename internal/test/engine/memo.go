package engine

import "sync"

// Memo caches the results of a pure function of bytes. Schedules share their keys, ids and clock,
// so most frames and signatures recur. Callers must not modify a result.
type Memo[T any] struct {
	mu    sync.Mutex
	known map[string]T
}

// Of returns the result for key, and computes it if it is not known. An error is not kept.
func (m *Memo[T]) Of(key []byte, compute func() (T, error)) (T, error) {
	const maxEntries, maxKeyBytes = 8192, 1024
	if len(key) > maxKeyBytes {
		return compute()
	}
	m.mu.Lock()
	v, ok := m.known[string(key)]
	m.mu.Unlock()
	if ok {
		return v, nil
	}
	v, err := compute()
	if err != nil {
		return v, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.known == nil || len(m.known) >= maxEntries {
		m.known = make(map[string]T)
	}
	m.known[string(key)] = v
	return v, nil
}
