package skald

import (
	"crypto/sha256"
	"errors"
	"fmt"
)

// A session key derives from the exchange keys alone. If a client presents another's exchange key, the messages to both
// are sealed with one key, but each client has its own counters. Those would sometimes meet, and the repeated nonce would
// let the relay forge messages to the honest client. So no two clients may be sent to under one key.

var errExchangeKeyTaken = errors.New("its exchange key must be its own, but another client has it")

// secretHashes caches a hash of the secret that an identity shares with each exchange key. Several exchange keys give
// the same secret, so comparing the keys would not do.
type secretHashes map[ExchangeKey][sha256.Size]byte

// of returns false for a key without a usable secret, under which nothing can be sent.
func (h secretHashes) of(id *Identity, key ExchangeKey) (_ [sha256.Size]byte, ok bool) {
	if _, isKnown := h[key]; !isKnown {
		secret, err := id.sharedSecret(key)
		if err != nil {
			return [sha256.Size]byte{}, false
		}
		h[key] = sha256.Sum256(secret)
	}
	return h[key], true
}

// checkOwnExchangeKey returns an error if another client has the same session key, and is authorised or has been sent
// to. Any other claim to the key does not count, or it could keep the true owner out. The caller holds the ledger's lock.
func (a *Agent) checkOwnExchangeKey(s *State, client Peer) error {
	own, _ := a.secrets.of(a.id, client.Exchange)
	for i := range s.Peers {
		other := &s.Peers[i]
		if other.Key == client.Key || (other.Status != StatusAuthorized && other.SendReserved == 0) {
			continue
		}
		if hash, ok := a.secrets.of(a.id, other.Exchange); ok && hash == own {
			return fmt.Errorf("failed to approve %v: %w: %v", client.Key, errExchangeKeyTaken, other.Key)
		}
	}
	return nil
}
