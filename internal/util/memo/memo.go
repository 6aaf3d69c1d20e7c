// Package memo provides a bounded in-memory cache.
package memo

import (
	"cmp"
	"sync"
)

const defaultMax = 1 << 15

// Map is a bounded map that is safe for concurrent use. When it is full, a new key evicts an
// arbitrary one. The zero value is ready for use.
type Map[V any] struct {
	// Max is how many values it holds; 0 is 32,768. It is set before the first use.
	Max int

	mu sync.Mutex
	of map[string]V
}

// Get returns the value of a key, or the zero value.
func (m *Map[V]) Get(key string) V {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.of[key]
}

// Put remembers a value.
func (m *Map[V]) Put(key string, v V) { m.Change(key, func(old *V) { *old = v }) }

// Delete forgets a key, and returns the value that it had.
func (m *Map[V]) Delete(key string) V {
	m.mu.Lock()
	defer m.mu.Unlock()
	v := m.of[key]
	delete(m.of, key)
	return v
}

// Change changes the value of a key atomically, and returns the new value.
func (m *Map[V]) Change(key string, change func(*V)) V {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.of == nil {
		m.of = map[string]V{}
	}
	v, known := m.of[key]
	if !known && len(m.of) >= cmp.Or(m.Max, defaultMax) {
		for other := range m.of {
			delete(m.of, other)
			break
		}
	}
	change(&v)
	m.of[key] = v
	return v
}
