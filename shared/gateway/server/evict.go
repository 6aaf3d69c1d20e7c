package server

import (
	"net/netip"

	"blindpost/shared/gateway"
)

const (
	// reserved is how many WebSockets of a reserved address take priority over those of unknown clients.
	reserved = 16
	// maxReserves bounds the addresses that are remembered.
	maxReserves = 1 << 16
)

// Reserve keeps slots for an address until the process ends. When the server is full, its first
// WebSockets are not evicted for unknown clients, and unknown clients are evicted for them.
func (s *Server) Reserve(ip netip.Addr) {
	c := s.connLimiter
	at := gateway.Subscriber(ip)
	c.mu.Lock()
	defer c.mu.Unlock()
	if !ip.IsValid() || c.reserves[at] > 0 {
		return
	}
	// If the map is full, forget an arbitrary address.
	for other := range c.reserves {
		if len(c.reserves) < maxReserves {
			break
		}
		delete(c.reserves, other)
	}
	c.reserves[at] = reserved
}

// evictWebSocket cuts a WebSocket to make room for one of ip, and reports whether it did.
func (c *connLimiter) evictWebSocket(ip netip.Addr) bool {
	webSocket := c.takeVictim(gateway.Subscriber(ip))
	if webSocket == nil {
		return false
	}
	c.o.Observer.Limited(LimitSockets)
	webSocket.fail(gateway.CloseTryLater, "the relay is full")
	return true
}

// takeVictim returns the newest WebSocket of the address that has the most, not counting
// reserved slots. It returns nil unless that address has at least two more than the newcomer's, so
// that two addresses do not keep evicting each other.
//
// The victim counts as a plain socket from now on. One that is still in Connect keeps its slot for a
// while, and would otherwise make room for every newcomer of that time.
func (c *connLimiter) takeVictim(newcomer netip.Prefix) *conn {
	c.mu.Lock()
	defer c.mu.Unlock()
	threshold := 2 - c.reserves[newcomer]
	if subscriber := c.subscribers[newcomer]; subscriber != nil {
		threshold += subscriber.webSockets
	}
	var sockets []*socketSlot
	for from, subscriber := range c.subscribers {
		if n := subscriber.webSockets - c.reserves[from]; subscriber.webSockets > 0 && n >= threshold {
			threshold = n + 1
			sockets = subscriber.sockets
		}
	}
	newest := &socketSlot{}
	for _, p := range sockets {
		if p.webSocket != nil && p.number > newest.number {
			newest = p
		}
	}
	victim := newest.webSocket
	newest.downgradeLocked()
	return victim
}
