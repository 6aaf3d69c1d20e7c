package backend

import (
	"context"
	"sync"
	"time"

	"blindpost/shared/client/skald"
)

// unreported has the phones that a late answer of the relay may still report as online.
//
// The relay lists a phone, the phone leaves, and the handler reports that before the list is applied. The list must not
// bring the phone back. So an event about a phone takes it out of this set, and a lost connection takes out all.
type unreported struct {
	mu     sync.Mutex
	phones map[skald.PublicKey]bool
}

// begin starts the set for one connection. The function that it returns reports those of online that are still in it.
func (u *unreported) begin(peers []skald.Peer, report func(skald.PublicKey)) func(online []skald.PublicKey) {
	phones := map[skald.PublicKey]bool{}
	for _, peer := range peers {
		phones[peer.Key] = true
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	u.phones = phones
	return func(online []skald.PublicKey) {
		u.mu.Lock()
		defer u.mu.Unlock()
		for _, phone := range online {
			if phones[phone] {
				report(phone)
			}
		}
	}
}

func (u *unreported) drop(phone skald.PublicKey) {
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.phones, phone)
}

func (u *unreported) dropAll() {
	u.mu.Lock()
	defer u.mu.Unlock()
	clear(u.phones)
}

// onConnected does not wait long for the list of phones. Its request can follow a long upload of waiting sends, and
// incoming messages wait for this handler.
func (s *server) onConnected(ctx context.Context) {
	s.outage = ""
	answer := make(chan []skald.PublicKey, 1)
	go func() { answer <- s.online(ctx) }()
	select {
	case online := <-answer:
		s.events.add(connectedEvent{Type: "connected", Online: online})
	case <-time.After(relayPatience):
		s.events.add(connectedEvent{Type: "connected", Online: []skald.PublicKey{}})
		correct := s.unreported.begin(s.agent.Peers(), func(phone skald.PublicKey) {
			s.events.add(presenceEvent{Type: "presence", Phone: phone, Online: true})
		})
		go func() { correct(<-answer) }()
	}
}

func (s *server) onPresence(phone skald.PublicKey, online bool) {
	s.unreported.drop(phone)
	s.events.add(presenceEvent{Type: "presence", Phone: phone, Online: online})
}

// online asks the relay which phones are connected. The library ends a connection whose relay does not answer.
func (s *server) online(ctx context.Context) []skald.PublicKey {
	// A lost connection and a refusal by the relay each have an event of their own.
	members, _ := s.agent.OnlineClients(ctx)
	phones := []skald.PublicKey{}
	for _, key := range members {
		if s.statusOf(key) == skald.StatusAuthorized {
			phones = append(phones, key)
		}
	}
	return phones
}
