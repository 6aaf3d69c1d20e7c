package server

import "fmt"

// check verifies that the registry, the admission counter (gate) and the keep-alive timer (wheel)
// agree on the number of open connections. It is exact only while no connection opens or ends.
func (s *Server) check() error {
	registered := len(s.conns.all())
	s.gate.mu.Lock()
	inside := s.gate.n
	s.gate.mu.Unlock()
	s.wheel.mu.Lock()
	tended := s.wheel.n
	inSlots := 0
	for _, c := range s.wheel.heads {
		for ; c != nil; c = c.next {
			inSlots++
		}
	}
	s.wheel.mu.Unlock()
	if registered != inside || inside != tended || tended != inSlots {
		return fmt.Errorf("connections do not add up: %d registered, %d through the gate, %d tended, %d in the wheel",
			registered, inside, tended, inSlots)
	}
	return s.connLimiter.check()
}

func (c *connLimiter) check() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	sockets, sites := 0, 0
	for at, subscriber := range c.subscribers {
		sockets += len(subscriber.sockets)
		webSockets := 0
		for i, p := range subscriber.sockets {
			if p.webSocket != nil {
				webSockets++
			}
			if p.index != i || p.at != at || p.gone {
				return fmt.Errorf("a socket of %s has an inconsistent entry", at)
			}
			if p.site.IsValid() {
				sites++
			}
		}
		if webSockets != subscriber.webSockets {
			return fmt.Errorf("%s has %d WebSockets and counts %d", at, webSockets, subscriber.webSockets)
		}
	}
	for _, n := range c.sites {
		sites -= n
	}
	if sockets != c.n || sites != 0 {
		return fmt.Errorf("sockets do not add up: %d places, %d counted, %d sites too many", sockets, c.n, sites)
	}
	return nil
}
