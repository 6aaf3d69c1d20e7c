package invoke

import (
	"net"
	"net/http"
	"sync"
)

// unusedConns tracks the callback connections that have not carried a request yet. HTTP clients
// open spare connections, and http.Server.Shutdown waits five seconds for each of them.
type unusedConns struct {
	mu    sync.Mutex
	conns map[net.Conn]struct{}
}

// track is the ConnState of an http.Server.
func (u *unusedConns) track(c net.Conn, state http.ConnState) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if state == http.StateNew {
		u.conns[c] = struct{}{}
	} else {
		delete(u.conns, c)
	}
}

// close closes the unused connections.
func (u *unusedConns) close() {
	u.mu.Lock()
	defer u.mu.Unlock()
	for c := range u.conns {
		_ = c.Close()
	}
}
