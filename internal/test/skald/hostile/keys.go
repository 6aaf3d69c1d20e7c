package hostile

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/ecdh"
	"crypto/hkdf"
	"crypto/sha256"

	"blindpost/shared/client/skald"
)

// ownKey is the relay's own exchange key, which it substitutes for a client's. If an agent accepts
// that key, the relay can impersonate the client.
type ownKey struct{ private *ecdh.PrivateKey }

func newOwnKey(seed byte) ownKey {
	scalar := make([]byte, 32)
	for i := range scalar {
		scalar[i] = seed + byte(i)
	}
	k, err := ecdh.X25519().NewPrivateKey(scalar)
	if err != nil {
		panic(err) // 32 bytes are always a key
	}
	return ownKey{k}
}

func (k ownKey) public() skald.ExchangeKey {
	return skald.ExchangeKey(k.private.PublicKey().Bytes())
}

// session returns the cipher that the relay shares with the owner of an exchange key.
func (k ownKey) session(peer skald.ExchangeKey) (cipher.AEAD, error) {
	pub, err := ecdh.X25519().NewPublicKey(peer[:])
	if err != nil {
		return nil, err
	}
	secret, err := k.private.ECDH(pub)
	if err != nil {
		return nil, err
	}
	key, err := hkdf.Key(sha256.New, secret, []byte("skald-session-v1"), "aes-256-gcm", 32)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCM(block)
}
