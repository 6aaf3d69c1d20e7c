package mailbox

import (
	"sync"
	"time"

	"blindpost/shared/gateway"
)

const (
	// toldEvery is how often a process notes that it is about to post.
	toldEvery = 15 * time.Second
	maxTolds  = 1 << 16 // connections; bounds the memory
)

// tolds are when this process has noted last that something is posted to a connection.
type tolds struct {
	mu sync.Mutex
	at map[gateway.Conn]time.Time
}

// recent reports whether the last note covers a post of now.
func (t *tolds) recent(id gateway.Conn, now time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	since, ok := t.at[id]
	return ok && now.Sub(since).Abs() < toldEvery
}

func (t *tolds) note(id gateway.Conn, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.at == nil || len(t.at) >= maxTolds {
		t.at = make(map[gateway.Conn]time.Time)
	}
	t.at[id] = now
}
