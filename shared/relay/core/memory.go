package core

import (
	"sync"

	"blindpost/shared/gateway"
)

// Memory holds one value per connection for its protocol, such as Agentknock's flow-control window. It saves
// encoding and decoding an item for a value that changes often and ends with the connection. Only one process has a
// Memory, and on Lambda the protocol uses the table. The protocol deletes the value when the connection ends.
type Memory struct {
	mu     sync.Mutex
	values map[gateway.Conn]any
}

// Load returns the value of a connection, nil if there is none. The caller must not change it.
func (m *Memory) Load(id gateway.Conn) any {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.values[id]
}

// CompareAndSwap stores next if Load would still return old, and reports whether it did. Values must be pointers,
// which are compared by identity.
func (m *Memory) CompareAndSwap(id gateway.Conn, old, next any) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.values[id] != old {
		return false
	}
	if m.values == nil {
		m.values = map[gateway.Conn]any{}
	}
	m.values[id] = next
	return true
}

// Delete drops the value of a connection.
func (m *Memory) Delete(id gateway.Conn) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.values, id)
}
