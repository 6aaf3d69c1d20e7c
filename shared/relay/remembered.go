package relay

import (
	"sync"

	"blindpost/shared/gateway"
)

// maxRemembered bounds the memory, at about a kilobyte a connection, or four while one awaits a
// sign of life.
const maxRemembered = 1 << 13

// remembered are admitted connections as they were after their last frame in this process; see
// shortcut.go.
type remembered struct {
	mu sync.Mutex
	of map[gateway.Conn]*Conn
}

// take hands a connection over and forgets it, so a frame that fails leaves nothing behind.
func (m *remembered) take(id gateway.Conn) *Conn {
	m.mu.Lock()
	defer m.mu.Unlock()
	c := m.of[id]
	delete(m.of, id)
	return c
}

func (m *remembered) put(c Conn) {
	c.ahead, c.stale = nil, true
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.of == nil || len(m.of) >= maxRemembered {
		m.of = make(map[gateway.Conn]*Conn)
	}
	m.of[c.ID] = &c
}
