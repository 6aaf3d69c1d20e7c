package conformance

import (
	"bytes"
	"encoding/hex"

	"blindpost/internal/test/skald/rawpeer"
)

// authDomain begins the text that answers a challenge. Scenarios build wrong texts from it.
const authDomain = "skald-relay-auth-v1"

// newIdentity returns a new identity, whose keys and push token no log may contain.
func newIdentity(r *relay, name string) *rawpeer.Identity {
	id := rawpeer.New(name)
	r.secrets.Add(name+"'s Ed25519 key", id.Pub)
	r.secrets.Add(name+"'s X25519 key", id.Exchange)
	r.secrets.Add(name+"'s device token", []byte(id.Token))
	return id
}

// join concatenates domain, a zero byte and data.
func join(domain string, data []byte) []byte {
	return bytes.Join([][]byte{[]byte(domain), data}, []byte{0})
}

func hexOf(b []byte) string { return hex.EncodeToString(b) }
